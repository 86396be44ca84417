package watches

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestClientFollowsSplitsMergesAndMoves(t *testing.T) {
	s := startClientStory(t, 4)
	s.SplitTxn([]byte("m"))
	w := s.watch(client.Watch{Transactions: true}).begin()
	start := w.position
	s.commit("1", "a", "h", "z")
	s.SplitTxn([]byte("g"))
	s.commit("2", "a", "h", "z")
	target := s.region("z").ID
	s.router.Merge("h", "z")
	s.commit("", "a", "h")

	others, left := maps.Clone(s.router.Stores), s.region("a").Leader.StoreID
	delete(others, left)
	s.operate(admin.OperatorRequest{Name: "transfer-region", Region: target, ToStores: slices.Collect(maps.Keys(others))}, "z", func(r *admin.Region) bool {
		return !slices.ContainsFunc(r.Peers, func(p *admin.Peer) bool { return p.StoreID == left })
	})
	s.commit("4", "a", "h", "z")
	require.Equal(t, s.written, w.catchUp().changes)
	require.Len(t, w.byKind[client.EventCommit], 4)
	require.Empty(t, w.byKind[client.EventReset])

	until := w.byKind[client.EventCommit][1].Commit
	again := s.watch(client.Watch{After: start, Until: until}).reach(until)
	require.ElementsMatch(t, s.written[:6], again.changes)
	require.Equal(t, client.Position{Cluster: start.Cluster, Time: until}, again.position)
	_, _, more := again.next()
	require.False(t, more)
}

func TestClientOutlastsRestarts(t *testing.T) {
	s := startClientStory(t, 3)
	s.SplitTxn([]byte("m"))
	w := s.watch(client.Watch{Transactions: true}).begin()
	s.commit("1", "a", "z")
	leader := s.Leader([]byte("a"))
	s.Kill(leader)
	s.commit("2", "a", "z")
	require.Equal(t, s.written, w.catchUp().changes)

	s.commit("3", "a", "z")
	for m := range testcluster.Member(4) {
		if m != leader {
			s.Kill(m)
		}
	}
	for m := range testcluster.Member(4) {
		s.Restart(m)
	}
	s.commit("4", "a", "z")
	require.Equal(t, s.written, w.catchUp().changes)
	require.Empty(t, w.byKind[client.EventReset])
}

func TestClientSeesADeletedRange(t *testing.T) {
	s := startClientStory(t, 1)
	s.commit("1", "a", "b", "c")
	w := s.watch(client.Watch{Contents: true}).begin()
	start := w.position
	require.Len(t, w.copied, 3)
	require.Empty(t, w.changes)
	require.Empty(t, s.watch(client.Watch{After: start}).begin().byKind[client.EventReset], "the cluster's first position can be resumed")

	s.commit("2", "c")
	s.destroy("b", "c")
	resumed := s.watch(client.Watch{After: start, Transactions: true})
	resumed.copied = map[string]string{"a": "1", "b": "1", "c": "1"}
	for _, w := range []*clientWatch{w, resumed} {
		require.Equal(t, map[string]string{"a": "1", "c": "2"}, w.catchUp().copied)
		require.Equal(t, []string{"c=2"}, w.changes)
		resets := w.byKind[client.EventReset]
		last := resets[len(resets)-1]
		require.Greater(t, last.DeletedAt, start.Time)
		require.Equal(t, []string{"b", "c"}, []string{string(last.From), string(last.To)})
	}
}

func TestClientWatchesRawKeys(t *testing.T) {
	s := startClientStory(t, 1)
	s.SplitRaw([]byte("m"))
	require.NoError(t, s.kv.PutTTL(s.ctx, []byte("a"), []byte("1"), time.Hour))
	w := s.watch(client.Watch{Raw: true}).catchUp()
	require.WithinDuration(t, s.Now().Add(time.Hour), w.byKind[client.EventPut][0].Expires, 5*time.Minute)
	for ; len(w.changes) == 0; w.catchUp() { // after a stall, the value may arrive as contents
		require.NoError(t, s.kv.Put(s.ctx, []byte("z"), []byte("2")))
	}
	require.NoError(t, s.kv.DeleteRange(s.ctx, []byte("a"), []byte("b")))
	require.Equal(t, map[string]string{"z": "2"}, w.catchUp().copied)

	s.Kill(1)
	s.Restart(1)
	_, _, err := s.kv.Get(s.ctx, []byte("z")) // a write on the broken connection would have an unknown outcome
	require.NoError(t, err)
	require.NoError(t, s.kv.Delete(s.ctx, []byte("z")))
	require.Empty(t, w.catchUp().copied)
	requireWatchCode(t, errcode.WrongDataKind, s.refusal(client.Watch{}))
}

func TestClientInKeyspaces(t *testing.T) {
	s := startClientStory(t, 1)
	whole := map[string]string{}
	for _, s.kv = range []*client.Client{s.KeyspaceOfKind("app", "both"), s.PrefixKeyspace("prefix", []byte("p/"))} {
		s.commit("1", "a")
		w := s.watch(client.Watch{Contents: true}).begin()
		require.Equal(t, []client.Event{{Kind: client.EventReset, From: []byte{}, At: w.position.Time}}, w.byKind[client.EventReset])
		require.Equal(t, map[string]string{"a": "1"}, w.copied)
		reset := s.watch(client.Watch{From: []byte("b"), To: []byte("c"), Contents: true}).begin().byKind[client.EventReset][0]
		require.Equal(t, "b c", fmt.Sprintf("%s %s", reset.From, reset.To))
		k, err := s.kv.Keyspace(s.ctx)
		require.NoError(t, err)
		whole[string(k.TxnPrefix)+"a"] = "1"
	}
	s.kv = s.KeyspaceOfKind("app", "both")
	require.NoError(t, s.kv.Put(s.ctx, []byte("raw"), []byte("2")))
	require.Equal(t, map[string]string{"raw": "2"}, s.watch(client.Watch{Raw: true}).begin().copied)
	s.kv = s.Client()
	require.Equal(t, map[string]string{"p/a": "1"}, s.watch(client.Watch{Contents: true}).begin().copied)

	var err error
	s.kv, err = client.Dial(s.ctx, []string{s.Endpoint()}, nil, client.Options{AllKeyspaces: true})
	require.NoError(t, err)
	defer s.kv.Close()
	require.Equal(t, whole, s.watch(client.Watch{Contents: true}).begin().copied)
	w := s.watch(client.Watch{Raw: true}).begin()
	require.Len(t, w.copied, 1)
	for s.kv.Close(); err == nil; {
		_, err, _ = w.next()
	}
	require.ErrorIs(t, err, client.ErrClosed)
}

func requireWatchCode(t *testing.T, code string, err error) {
	t.Helper()
	require.Error(t, err)
	entry, _ := errcode.Of(err)
	require.Equal(t, code, entry.Code, "%v", err)
}

func TestClientChecksItsPosition(t *testing.T) {
	s := startClientStory(t, 1)
	s.commit("1", "a")
	cluster := s.watch(client.Watch{}).begin().position.Cluster
	after := func(at client.Timestamp) client.Watch {
		return client.Watch{After: client.Position{Cluster: cluster, Time: at}}
	}
	held := s.now()
	_, err := s.router.Scheduler.UpdateServiceSafePoint(s.ctx, "story", uint64(held), 24*time.Hour)
	require.NoError(t, err)
	s.commit("", "a")
	s.Advance(4 * time.Hour)
	floor := s.RunGC()
	require.Equal(t, held-1, floor)
	err = s.refusal(after(floor - 1))
	require.ErrorIs(t, err, client.ErrTooOld)
	requireWatchCode(t, errcode.TooOld, err)
	for _, at := range []client.Timestamp{floor, floor + 1} {
		require.Equal(t, []string{"a="}, s.watch(after(at)).catchUp().changes)
	}

	require.ErrorIs(t, s.refusal(after(client.TimestampOf(s.Now().Add(time.Hour)))), client.ErrFuturePosition)
	other := client.Watch{After: client.Position{Cluster: cluster + 1, Time: floor}}
	require.ErrorIs(t, s.refusal(other), client.ErrOtherCluster)
	s.kv = client.New(client.Scheduler(s.router.Scheduler), client.Options{}) // it does not know its cluster's id
	defer s.kv.Close()
	require.ErrorIs(t, s.refusal(other), client.ErrOtherCluster)
	require.Equal(t, cluster, s.watch(client.Watch{}).begin().position.Cluster)

	for _, bad := range []client.Watch{{From: []byte("b"), To: []byte("b")}, {Raw: true, Transactions: true}, {After: after(floor).After, Until: 1}} {
		requireWatchCode(t, errcode.InvalidRequest, s.refusal(bad))
	}
	requireWatchCode(t, errcode.WrongDataKind, s.refusal(client.Watch{Raw: true}))
	requireWatchCode(t, errcode.Rejected, s.refusal(client.Watch{From: make([]byte, 20<<10)}))
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	for _, err = range s.kv.Watch(ctx, client.Watch{}) {
		cancel()
	}
	require.ErrorAs(t, err, new(*client.Canceled))
}

func TestClientThatDoesNotReadDelaysOnlyThatWatch(t *testing.T) {
	s := startClientStory(t, 1)
	s.SplitTxn()
	slow, quick := s.watch(client.Watch{}).begin(), s.watch(client.Watch{}).begin()
	const count = 12 // of megabytes, which is more than the windows of gRPC hold
	for i := range count {
		s.commit(strings.Repeat("v", 1<<20), fmt.Sprint(i))
	}
	require.Equal(t, count, len(quick.catchUp().changes))
	require.Equal(t, count, len(slow.reach(quick.position.Time).changes))
}
