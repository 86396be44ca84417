package client_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/driver"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/testcluster"
)

func dialCluster(t *testing.T, cluster *testcluster.Cluster, o client.Options) *client.Client {
	c, err := client.Dial(t.Context(), []string{cluster.Endpoint()}, nil, o)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func requireWrongKind(t *testing.T, err error) {
	t.Helper()
	var rejected *client.Refused
	require.ErrorAs(t, err, &rejected)
	require.Equal(t, errcode.WrongDataKind, rejected.Code())
	require.Equal(t, errcode.WrongDataKind, (&client.Refused{Reason: rejected.Reason}).Code(), "0.6.0 sends only the text")
}

// Each call gets a new client, because any of them may be the first, which learns the kind.
func TestPlainCallsWorkOnTransactionalKeys(t *testing.T) {
	t.Parallel()
	ctx, cluster := t.Context(), testcluster.Start(t, testcluster.Stores(1))
	cluster.App("app").Split([]byte("k/b"))
	cluster.PrefixKeyspace("prefixed", []byte("p/"))
	cluster.SplitTxn([]byte("k/b"), []byte("p/k/b"))

	for _, keyspace := range []string{"", "app", "prefixed"} {
		t.Run("keyspace="+keyspace, func(t *testing.T) {
			fresh := func() *client.Client { return dialCluster(t, cluster, client.Options{Keyspace: keyspace}) }
			require.NoError(t, fresh().Put(ctx, []byte("k/a"), []byte("1")))
			require.NoError(t, fresh().PutTTL(ctx, []byte("k/b"), nil, time.Hour))
			require.NoError(t, fresh().Put(ctx, []byte("k/c"), []byte("3")))
			require.NoError(t, fresh().Delete(ctx, []byte("k/c")))
			require.Equal(t, []string{"1", "", "-"}, values(ctx, t, fresh(), "k/a", "k/b", "k/c"), "a transaction sees the writes")

			value, found, err := fresh().Get(ctx, []byte("k/a"))
			require.NoError(t, err)
			require.True(t, found)
			require.Equal(t, "1", string(value))

			batch, err := fresh().BatchGet(ctx, bytesOf("k/c", "k/b", "k/a"))
			require.NoError(t, err)
			require.Equal(t, [][]byte{nil, {}, []byte("1")}, batch)

			scan := client.Prefix([]byte("k/"))
			scan.Reverse = true
			pairs, err := fresh().Scan(ctx, scan)
			require.NoError(t, err)
			require.Equal(t, []client.Pair{{Key: []byte("k/b"), Value: []byte{}}, {Key: []byte("k/a"), Value: []byte("1")}}, pairs)

			expiring, err := fresh().ScanTTL(ctx, scan)
			require.NoError(t, err)
			require.Equal(t, client.PairTTL{Pair: pairs[1]}, expiring[1])
			require.InDelta(t, time.Hour, expiring[0].TTL, float64(time.Minute))
			require.InDelta(t, time.Now().Add(time.Hour).Unix(), expiring[0].Expires, 60)

			for call, err := range rawCalls(ctx, fresh) {
				requireWrongKind(t, err)
				require.ErrorContains(t, err, call)
				rejected, _ := errors.AsType[*client.Refused](err)
				require.Equal(t, errcode.WrongDataKind, rejected.Reworded().Code(), call)
			}
			require.Equal(t, []string{"1"}, values(ctx, t, fresh(), "k/a"))

			strict := dialCluster(t, cluster, client.Options{Keyspace: keyspace, RawOnly: true})
			requireWrongKind(t, strict.Put(ctx, []byte("k/a"), nil))
		})
	}
}

// rawCalls returns the errors of the methods that are only for raw keys, by the call that each must advise.
func rawCalls(ctx context.Context, fresh func() *client.Client) map[string]error {
	key := []byte("k/a")
	errorOf := func(results ...any) error {
		err, _ := results[len(results)-1].(error)
		return err
	}
	return map[string]error{
		"Tx.DeleteRange":         fresh().DeleteRange(ctx, []byte("k/"), []byte("k0")),
		"Tx.Delete ":             fresh().BatchDelete(ctx, [][]byte{key}),
		"Tx.Put":                 fresh().BatchPut(ctx, []client.Pair{{Key: key}}, 0),
		"Tx.Put in":              fresh().BatchPutTTL(ctx, []client.PairTTL{{Pair: client.Pair{Key: key}}}),
		"Txn().CompareAndSwap":   errorOf(fresh().CompareAndSwap(ctx, key, []byte("1"), nil, 0)),
		"Txn().CompareAndDelete": errorOf(fresh().CompareAndDelete(ctx, key, []byte("1"))),
		"Tx.GetEntry":            errorOf(fresh().GetKeyTTL(ctx, key)),
		"Tx.Range":               errorOf(fresh().Checksum(ctx, []byte("k/"), []byte("k0"))),
	}
}

func TestAPlainWriteMakesANewClusterTransactional(t *testing.T) {
	t.Parallel()
	ctx, key := t.Context(), []byte("k")
	for name, write := range map[string]func(*client.Client) error{
		"Put":    func(c *client.Client) error { return c.Put(ctx, key, key) },
		"Delete": func(c *client.Client) error { return c.Delete(ctx, key) },
	} {
		t.Run(name, func(t *testing.T) {
			cluster := testcluster.Start(t, testcluster.Stores(1))
			require.NoError(t, write(cluster.Client()))
			requireWrongKind(t, dialCluster(t, cluster, client.Options{RawOnly: true}).Put(ctx, key, key))
		})
	}
}

func TestReadsLeaveANewClusterToItsFirstWriter(t *testing.T) {
	t.Parallel()
	ctx, cluster, key := t.Context(), testcluster.Start(t, testcluster.Stores(1)), []byte("k")
	_, _, err := cluster.Client().Get(ctx, key)
	require.NoError(t, err)
	_, err = cluster.Client().Scan(ctx, client.Scan{})
	require.NoError(t, err)
	require.Equal(t, []string{"-"}, values(ctx, t, cluster.Client(), "k"))

	require.NoError(t, dialCluster(t, cluster, client.Options{RawOnly: true}).Put(ctx, key, key))
}

// lateLocator reports an undecided cluster, as to a client whose rival decides a moment later.
type lateLocator struct {
	driver.Locator
	driver.Timestamps
}

func (lateLocator) Kind(context.Context) (kind.Kind, error) { return kind.Undecided, nil }

func TestAPlainWriteThatLosesTheDecisionIsRaw(t *testing.T) {
	t.Parallel()
	ctx, cluster, key := t.Context(), testcluster.Start(t, testcluster.Stores(1), testcluster.Raw()), []byte("k")
	s, err := scheduler.New(ctx, []string{cluster.Endpoint()}, scheduler.Options{})
	require.NoError(t, err)
	defer s.Close()
	l := client.Scheduler(s)
	c := client.New(lateLocator{l, l.(driver.Timestamps)}, client.Options{})
	defer c.Close()

	require.NoError(t, c.Put(ctx, key, key))
	_, found, err := cluster.Client().Get(ctx, key)
	require.NoError(t, err)
	require.True(t, found)
}

func TestPlainCallsSeeTheCommitsOfANewKeyspace(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), testcluster.Start(t, testcluster.Stores(1)).Keyspace("orders")
	put(ctx, t, c, "k", "v")
	_, found, err := c.Get(ctx, []byte("k"))
	require.NoError(t, err)
	require.True(t, found)

	require.NoError(t, c.Delete(ctx, []byte("k")))
	require.Equal(t, []string{"-"}, values(ctx, t, c, "k"))
}

func TestPlainCallsStayRawWhereRawKeysWork(t *testing.T) {
	t.Parallel()
	ctx, key := t.Context(), []byte("k")

	t.Run("an undecided cluster with RawOnly", func(t *testing.T) {
		c := dialCluster(t, testcluster.Start(t, testcluster.Stores(1)), client.Options{RawOnly: true})
		require.NoError(t, c.Put(ctx, key, key))
		_, err := c.Txn().Put(ctx, key, key)
		requireWrongKind(t, err)
	})

	t.Run("a cluster that becomes raw after Dial", func(t *testing.T) {
		cluster := testcluster.Start(t, testcluster.Stores(1))
		c := cluster.Client()
		cluster.SplitRaw()
		require.NoError(t, c.Put(ctx, key, key))
		_, found, err := dialCluster(t, cluster, client.Options{RawOnly: true}).Get(ctx, key)
		require.NoError(t, err)
		require.True(t, found)
	})

	t.Run("a raw cluster whose scheduler is down", func(t *testing.T) {
		cluster := testcluster.Start(t, testcluster.Stores(1), testcluster.Raw())
		require.NoError(t, cluster.Client().Put(ctx, key, key))
		c := dialCluster(t, cluster, client.Options{})
		_, _, err := c.Get(ctx, key)
		require.NoError(t, err)

		cluster.Kill(testcluster.Scheduler)
		require.NoError(t, c.Delete(ctx, key))
	})

	t.Run("a keyspace with both kinds", func(t *testing.T) {
		c := testcluster.Start(t, testcluster.Stores(1)).KeyspaceOfKind("both", "both")
		require.NoError(t, c.Put(ctx, key, key))
		require.Equal(t, []string{"-"}, values(ctx, t, c, "k"))
	})

	t.Run("until the first transaction", func(t *testing.T) {
		c := dialCluster(t, testcluster.Start(t, testcluster.Stores(1)), client.Options{})
		_, found, err := c.Get(ctx, key)
		require.NoError(t, err)
		require.False(t, found)

		put(ctx, t, c, "k", "v")
		_, found, err = c.Get(ctx, key)
		require.NoError(t, err)
		require.True(t, found)
	})
}

// Only the first leader has taken the write that decided the kind. The other stores have just
// replicated it, and must not report a missing raw key.
func TestPlainCallsFindTheKindAfterAFailover(t *testing.T) {
	t.Parallel()
	ctx, cluster, key := t.Context(), testcluster.Start(t), []byte("k")
	put(ctx, t, cluster.Client(), "k", "v")
	cluster.Kill(cluster.Leader(key))

	_, found, err := dialCluster(t, cluster, client.Options{}).Get(ctx, key)
	require.NoError(t, err)
	require.True(t, found)
}
