package node

import (
	"net"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/client"
)

// The new store holds no replica, so nothing but the watch makes the others learn of it.
func TestStoresLearnAddressesByTheWatch(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	pd, err := client.New(t.Context(), []string{c.server.Addr()}, client.Options{})
	require.NoError(t, err)
	defer pd.Close()
	id, err := pd.AllocID(t.Context(), 1)
	require.NoError(t, err)
	var addr string
	for range 2 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer l.Close()
		addr = l.Addr().String()
		require.NoError(t, pd.PutStore(t.Context(), &metapb.Store{Id: id, Address: addr, XXX_unrecognized: kind.AppendLevel(nil, kind.Level)}))
		wait.Until(t, "the store knows the address", func() bool { return c.nodes[0].addresses.Of(id) == addr })
	}
	c.closeScheduler()
	resolved, err := c.nodes[0].resolve(t.Context(), id)
	require.NoError(t, err)
	require.Equal(t, addr, resolved)
}

func TestWatchedAddresses(t *testing.T) {
	var w watchedAddresses
	now := time.Now()
	apply := func(snapshot bool, stores ...*metapb.Store) []*metapb.Store {
		resp := &topologypb.WatchResponse{Snapshot: snapshot}
		for _, s := range stores {
			resp.Changes = append(resp.Changes, &topologypb.Change{Id: s.Id, Store: &topologypb.Store{Meta: s}})
		}
		return w.apply(resp, 1, now)
	}
	other := &metapb.Store{Id: 2, Address: "b:1"}
	require.Equal(t, []*metapb.Store{other}, apply(true, &metapb.Store{Id: 1, Address: "a:1"}, other, &metapb.Store{Id: 3}))
	require.Empty(t, apply(false, other), "the file is not written for a change of health")
	require.Equal(t, "b:1", w.of(2, now.Add(watchTrusted)))
	require.Empty(t, w.of(2, now.Add(watchTrusted+1)), "a silent watch may have missed a move")
	apply(true)
	require.Empty(t, w.of(2, now))
}
