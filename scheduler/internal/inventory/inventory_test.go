package inventory

import (
	"fmt"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

var short, long = History{Life: quantity.Hour}, History{Life: 168 * quantity.Hour}

// world has two members. The first leads, and is configured for a short history.
type world struct {
	*Inventory
	t       *testing.T
	kv      *storage.Memory
	clock   *env.Virtual
	members []member.Info
	stores  []*cluster.Store
	stored  clusterconfig.Values
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, kv: storage.NewMemory(), clock: env.NewVirtual(time.Unix(1e9, 0), 1)}
	w.members = []member.Info{{ID: 1}, {ID: 2, ClientURLs: []string{"https://h2:2379"}}}
	w.newTerm(0)
	return w
}

func record(id uint64, h History) Scheduler {
	return Scheduler{Name: fmt.Sprint("h", id), StatusAddr: fmt.Sprintf("h%d:2381", id), Config: h.Values()}
}

func (w *world) newTerm(lastLife time.Duration) {
	var err error
	w.Inventory, err = Open(w.t.Context(), Options{
		KV: w.kv, SelfID: 1, Self: record(1, short), LastLife: lastLife, Env: w.clock,
		Members: func() []member.Info { return w.members },
		Stores:  func() []*cluster.Store { return w.stores },
		Stored:  func() clusterconfig.Values { return w.stored },
	})
	require.NoError(w.t, err)
}

func (w *world) pass(d time.Duration) {
	w.clock.Advance(d)
	for range 2 { // the second sees what the first has deleted
		require.NoError(w.t, w.refresh(w.t.Context()))
	}
}

func (w *world) start(id uint64, h History) {
	require.NoError(w.t, record(id, h).Record(w.t.Context(), w.kv, id))
	w.pass(0)
}

func TestTheHistoryShrinksOnlyWithTheLastFile(t *testing.T) {
	w := newWorld(t)
	w.start(1, long) // the leader's previous start
	for _, h := range []History{long, {Life: short.Life, Manual: true}, short} {
		w.start(2, h)
		require.Equal(t, h, w.History())
	}
}

func TestARemovedMemberKeepsItsHistoryUntilOneIsStored(t *testing.T) {
	w := newWorld(t)
	w.start(2, long)
	w.members = w.members[:1]
	w.pass(0)
	require.Equal(t, long, w.History())
	require.Equal(t, "the removed h2", w.Configs()[1].Server)
	require.Equal(t, []string{"h1:2381"}, w.MetricsAddrs()[clusterconfig.Scheduler])

	w.stored = short.Values()
	w.pass(0)
	require.Equal(t, short, w.History())
	require.Len(t, w.Configs(), 1)
}

func TestTheHistoryStaysWhileAMemberIsNotUpgraded(t *testing.T) {
	w := newWorld(t)
	w.newTerm(long.Life.Std())
	require.Equal(t, long, w.History())

	w.start(2, short)
	require.Equal(t, short, w.History())
}

func TestAMemberThatIsRemovedBeforeItsUpgradeKeepsTheHistory(t *testing.T) {
	w := newWorld(t)
	w.newTerm(long.Life.Std())
	w.members = w.members[:1]
	w.pass(0)
	w.newTerm(0)
	require.Equal(t, long, w.History())
}

func TestAFileIsOutdatedWhenOnlyOneOfItsSchedulersIsLeft(t *testing.T) {
	w := newWorld(t)
	outdated := func(members string, listed ...string) []string {
		w.members = nil
		for _, name := range members {
			w.members = append(w.members, member.Info{ID: uint64(name), ClientURLs: []string{"https://" + string(name) + ":1"}})
		}
		w.newTerm(0)
		w.pass(0)
		w.NoteGateway("g", GatewayReport{Addr: "g:8379", Config: clusterconfig.Values{clusterconfig.EndpointsKey: clusterconfig.Encode(listed)}})
		return w.Configs()[0].OutdatedEndpoints
	}

	require.Empty(t, outdated("abc", "a:1"))
	require.Empty(t, outdated("abd", "a:1", "b:1", "c:1"))
	require.Equal(t, []string{"b:1", "c:1"}, outdated("ade", "a:1", "b:1", "c:1"))
	require.Empty(t, outdated("ade", "a:1", "b:1", "c:1", "kv.example.com:1"))
	require.Empty(t, outdated("a", "a:1", "b:1", "c:1"), "there is no other to name")
}

func TestASilentGatewayStaysUntilItsHostLeavesOrADayPasses(t *testing.T) {
	w := newWorld(t)
	store := &metapb.Store{Id: 1, Address: "h1:20160", StatusAddress: "h1:20180"}
	w.stores = []*cluster.Store{{Meta: store}}
	w.NoteGateway("one:8379", GatewayReport{Addr: "h1:8379"})
	w.NoteGateway("nine:8379", GatewayReport{Addr: "h9:8379"})
	w.pass(0)

	w.newTerm(0)
	w.kv.BeforeCommit(func(txn storage.Txn) error { return fmt.Errorf("an idle cluster writes %v", txn) })
	w.pass(time.Hour)
	require.Equal(t, map[string][]string{
		"scheduler": {"h1:2381"}, "store": {"h1:20180"}, "gateway": {"h1:8379", "h9:8379"},
	}, w.MetricsAddrs())
	w.kv.BeforeCommit(nil)

	store.State, store.NodeState = metapb.StoreState_Tombstone, metapb.NodeState_Removed
	w.pass(0)
	require.Equal(t, map[string][]string{"scheduler": {"h1:2381"}, "gateway": {"h9:8379"}}, w.MetricsAddrs())

	w.pass(forgottenAfter)
	w.newTerm(0)
	require.Empty(t, w.MetricsAddrs()[clusterconfig.Gateway])
}
