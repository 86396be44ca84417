package client_test

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/testcluster"
)

// in creates a keyspace, and returns a store whose clients work in it.
func (s realStore) in(name, prefix string) *realStore {
	if prefix == "" {
		s.KeyspaceOfKind(name, "both")
	}
	s.keyspace, s.client = name, s.PrefixKeyspace(name, []byte(prefix))
	return &s
}

func keyspaceOf(t *testing.T, c *client.Client) client.Keyspace {
	k, err := c.Keyspace(t.Context())
	require.NoError(t, err)
	return k
}

func splitter(split func(...[]byte), prefix []byte) func(string) {
	return func(key string) { split(slices.Concat(prefix, []byte(key))) }
}

// The neighbours of a keyspace hold the keys that are nearest to it.
var edges = []client.Pair{{Key: []byte{}, Value: []byte("first")}, {Key: []byte("\xff\xff"), Value: []byte("last")}}

func TestRawKeysInAKeyspace(t *testing.T) {
	t.Parallel()
	for name, prefixes := range map[string][3]string{"v2": {}, "prefix": {"a\xfe", "a\xff", "b"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster, ctx := testcluster.Start(t, testcluster.Stores(1)), t.Context()
			split := cluster.SplitTxn
			if name == "prefix" {
				split = cluster.SplitRaw
			}
			split() // decides the kind
			if name == "v2" {
				for _, name := range []string{"left", "app", "right"} {
					cluster.KeyspaceOfKind(name, "both")
				}
			}
			left, c, right := cluster.PrefixKeyspace("left", []byte(prefixes[0])), cluster.PrefixKeyspace("app", []byte(prefixes[1])), cluster.PrefixKeyspace("right", []byte(prefixes[2]))
			require.NoError(t, left.BatchPut(ctx, edges, 0))
			require.NoError(t, right.BatchPut(ctx, edges, 0))

			rangesMatchAMap(ctx, t, c, splitter(split, keyspaceOf(t, c).RawPrefix))
			rawPointOperations(t, c, []byte("key"))
			rawPointOperations(t, c, []byte{})

			var want []client.Pair
			for _, neighbour := range []*client.Client{left, right} {
				for _, p := range edges {
					want = append(want, client.Pair{Key: append(keyspaceOf(t, neighbour).RawPrefix, p.Key...), Value: p.Value})
				}
			}
			all, err := client.Dial(ctx, []string{cluster.Endpoint()}, nil, client.Options{AllKeyspaces: true})
			require.NoError(t, err)
			defer all.Close()
			got, err := all.Scan(ctx, client.Scan{})
			require.NoError(t, err)
			require.Equal(t, want, got)
		})
	}
}

func rawPointOperations(t *testing.T, c *client.Client, key []byte) {
	ctx, pair := t.Context(), client.Pair{Key: key, Value: []byte("3")}
	require.NoError(t, c.Put(ctx, key, []byte("1")))
	_, err := c.CompareAndSwap(ctx, key, []byte("1"), []byte("2"), 0)
	require.NoError(t, err)
	value, _, err := c.Get(ctx, key)
	require.NoError(t, err)
	require.Equal(t, "2", string(value))

	require.NoError(t, c.BatchPutTTL(ctx, []client.PairTTL{{Pair: pair, TTL: time.Hour}}))
	ttl, _, err := c.GetKeyTTL(ctx, key)
	require.NoError(t, err)
	require.Positive(t, ttl)
	var pairs []client.Pair
	scan := c.RangeTTL(ctx, client.Scan{Reverse: true})
	for range 2 {
		for p, err := range scan {
			require.NoError(t, err)
			pairs = append(pairs, p.Pair)
		}
	}
	require.Equal(t, []client.Pair{pair, pair}, pairs)
	sum, err := c.Checksum(ctx, nil, nil)
	require.NoError(t, err)
	require.EqualValues(t, len(keyspaceOf(t, c).RawPrefix)+len(key)+1, sum.Bytes)
	require.NoError(t, c.Delete(ctx, key))
}

func TestTransactionsInAKeyspace(t *testing.T) {
	t.Parallel()
	for name, prefixes := range map[string][3]string{"v2": {}, "prefix": {"volume1\xfc", "volume1\xfd", "volume1\xfe"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			whole, ctx := startRealStore(t), t.Context()
			left, s, right := whole.in("left", prefixes[0]), whole.in("app", prefixes[1]), whole.in("right", prefixes[2])
			for _, neighbour := range []*realStore{left, right} {
				put(ctx, t, neighbour.Client(), "", "first", "\xff\xff", "last")
				lock(t, neighbour.relay(t, client.Options{}).begin(t, pessimistic), "")
			}
			c := s.Client()
			prefix := keyspaceOf(t, c).TxnPrefix
			split := splitter(s.SplitTxn, prefix)
			if err := c.BatchPut(ctx, edges, 0); name == "v2" { // the model must not see them
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, "transaction")
			}
			rangeAgreesWithModel(t, c, split)

			tx := s.relay(t, client.Options{}).begin(t, pessimistic)
			require.NoError(t, tx.Put(make([]byte, 8<<10-len(prefix)), nil))
			require.ErrorContains(t, tx.Put(make([]byte, 8<<10-len(prefix)+1), nil), "prefix")
			lock(t, tx, "")
			set(t, tx, "own", "own")
			got, err := tx.BatchGet(ctx, bytesOf("own", "none"))
			require.NoError(t, err)
			require.Equal(t, [][]byte{[]byte("own"), nil}, got)
			plan, err := c.Internal().PlanEnd(ctx, tx.StartTS())
			require.NoError(t, err)
			require.Equal(t, bytesOf(""), plan.Parts[0].Keys)
			require.NoError(t, tx.Commit(ctx))
			_, err = c.Internal().EndLocks(ctx, tx.StartTS(), tx.StartTS())
			require.NoError(t, err)
			require.Len(t, append(left.locks(t, ""), right.locks(t, "")...), 2)

			split("z")
			for name, story := range map[string]func(*testing.T, *realStore){
				"newest value": newestValue, "no lost update": noLostUpdate, "lock wait": lockWait, "deadlock": deadlock,
				"dead holder": deadHolder, "ahead of a loop": lockAheadOfALoop, "settle": settlePessimistic, "serializable": serializableStories,
				"together": lockedTogether, "latest": latestValues, "latest, 2 phases": latestDuringTwoPhases,
			} {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					story(t, s)
				})
			}
		})
	}
}

func TestAPrimaryKeyOutsideTheKeyspace(t *testing.T) {
	t.Parallel()
	whole, ctx := startRealStore(t), t.Context()
	s := whole.in("app", "p/")
	for key, end := range map[string]func(client.Lock) error{
		"read": func(client.Lock) error { return nil },
		"resolve": func(l client.Lock) error {
			l.Expires = l.Start.Time() // a check of the wrong key would roll it back
			_, err := s.Client().Internal().ResolveLocks(ctx, []client.Lock{l})
			return err
		},
		"force": func(l client.Lock) error {
			e, err := s.Client().Internal().ForceEnd(ctx, l.Start, "")
			require.True(t, err != nil || e.Parts[0].WholeKeys)
			return err
		},
	} {
		writer := whole.relay(t, client.Options{Protocol: client.TwoPhases})
		writer.once(func(q *request) bool { return q.GetCommit() != nil && string(q.GetCommit().Keys[0]) == "p/"+key },
			func(context.Context, *request) (*response, error) { return commitResponse(nil), nil })
		put(ctx, t, writer.Client, "outside", "new", "p/"+key, "new")
		l := s.locks(t, key)[0]
		require.Equal(t, []any{key, "outside", true}, []any{string(l.Key), string(l.Primary), l.PrimaryOutside})
		whole.Advance(time.Second)
		require.NoError(t, end(l))
		require.Equal(t, key == "read", len(s.locks(t, key)) == 1)
		require.Equal(t, []string{"new"}, values(ctx, t, s.Client(), key))
	}
}

// The refusal of the deciding request is definite, unless an earlier attempt got no response.
func TestACommitThatAKeyspaceRefuses(t *testing.T) {
	t.Parallel()
	s, ctx := startRealStore(t), t.Context()
	for _, lost := range []bool{false, true} {
		c, isCommit := s.relay(t, client.Options{Protocol: client.TwoPhases}), func(q *request) bool { return q.GetCommit() != nil }
		c.once(isCommit, func(context.Context, *request) (*response, error) {
			return commitResponse(&kvrpcpb.KeyError{Abort: keyspace.Denied.Errorf("revoked").Error()}), nil
		})
		if lost {
			c.once(isCommit, func(context.Context, *request) (*response, error) { return nil, errLost })
		}
		err := c.Update(ctx, func(tx *client.Tx) error { return tx.Put([]byte("refused"), nil) })
		require.Equal(t, lost, client.IsOutcomeUnknown(err), "%v", err)
		require.Equal(t, !lost, errors.Is(err, client.ErrPermissionDenied), "%v", err)
	}
}

func commitResponse(e *kvrpcpb.KeyError) *response {
	return &response{Cmd: &tikvpb.BatchCommandsResponse_Response_Commit{Commit: &kvrpcpb.CommitResponse{Error: e}}}
}

func TestTheDefaultKeyspaceOfANewCluster(t *testing.T) {
	t.Parallel()
	endpoints, ctx := []string{testcluster.Start(t, testcluster.Stores(1)).Endpoint()}, t.Context()
	_, err := client.Dial(ctx, endpoints, nil, client.Options{Keyspace: "default"})
	require.ErrorIs(t, err, client.ErrKeyspaceNotFound)
	c, err := client.Dial(ctx, endpoints, nil, client.Options{Keyspace: "DEFAULT"})
	require.NoError(t, err)
	defer c.Close()
	for _, reverse := range []bool{false, true} {
		pairs, err := c.Scan(ctx, client.Scan{Reverse: reverse})
		require.NoError(t, err)
		require.Empty(t, pairs)
	}
	require.Equal(t, []string{"-"}, values(ctx, t, c, "key"))
	put(ctx, t, c, "key", "transactional")
	rawPointOperations(t, c, []byte("key"))
	require.Equal(t, []string{"transactional"}, values(ctx, t, c, "key"))
}

func TestRefusalsOfAKeyspaceAreNotRetried(t *testing.T) {
	for reason, want := range map[keyspace.Reason]error{
		keyspace.Denied: client.ErrPermissionDenied, keyspace.NotFound: client.ErrKeyspaceNotFound, keyspace.NotEnabled: client.ErrKeyspaceDisabled,
		keyspace.OverQuota: client.ErrKeyspaceFull, keyspace.WrongKeyspace: client.ErrWrongKeyspace,
	} {
		f, requests := newFake(t, 1), new(atomic.Int32)
		f.mishap = func(uint64, *kvrpcpb.Context, bool) *errorpb.Error {
			requests.Add(1)
			return &errorpb.Error{Message: reason.Errorf("no").Error(), RaftEntryTooLarge: &errorpb.RaftEntryTooLarge{}}
		}
		_, err := f.client(client.Options{}).Scan(t.Context(), client.Scan{})
		require.ErrorIs(t, err, want)
		require.EqualValues(t, 1, requests.Load())
		entry, _ := errcode.Of(want)
		require.Equal(t, entry.Code, err.(*client.Refused).Code())
	}
	require.ErrorContains(t, newFake(t, 1).client(client.Options{Keyspace: "app"}).Delete(t.Context(), nil), "use Dial")
}

// The client sends no request between its first and its last, so only the watch can tell it of a split.
func TestTheWatchInAKeyspace(t *testing.T) {
	t.Parallel()
	cluster, ctx := testcluster.Start(t, testcluster.Stores(1)), t.Context()
	c := cluster.KeyspaceOfKind("app", "both")
	require.NoError(t, c.BatchPut(ctx, edges, 0))
	prefix := keyspaceOf(t, c).RawPrefix
	cached := func() uint64 {
		if r := client.Regions(c).Cached(mvcc.EncodeKey(prefix)); r != nil {
			return r.Meta.RegionEpoch.Version
		}
		return 0
	}
	before, cut := cached(), uint16(0xffff)
	wait.Until(t, "the client has learned of a split", func() bool { // the first splits come before the watch has begun
		cut--
		cluster.SplitTxn(binary.BigEndian.AppendUint16(slices.Clip(prefix), cut))
		return cached() > before
	})
	got, err := c.Scan(ctx, client.Scan{})
	require.NoError(t, err)
	require.Equal(t, edges, got)
}
