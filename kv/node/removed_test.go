package node

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/client"
)

// tombstones is a scheduler that has removed every store.
type tombstones struct {
	Scheduler
	lost bool
	err  error
}

func (s tombstones) GetStore(_ context.Context, id uint64) (*metapb.Store, error) {
	return &metapb.Store{Id: id, State: metapb.StoreState_Tombstone, PhysicallyDestroyed: s.lost}, s.err
}

func TestOnlyALostStoreFailsWhenItIsRemoved(t *testing.T) {
	for name, c := range map[string]struct {
		scheduler tombstones
		regions   uint32
		silent    time.Duration
		fails     bool
	}{
		"drained and empty":               {},
		"its last replica is still there": {regions: 1},
		"and its record is dropped":       {scheduler: tombstones{err: &client.StoreNotFound{Store: 4}}, regions: 1},
		"dropped while it was cut off":    {scheduler: tombstones{err: &client.StoreNotFound{Store: 4}}, regions: 1, silent: time.Minute, fails: true},
		"declared lost":                   {scheduler: tombstones{lost: true}, regions: 1, fails: true},
		"perhaps declared lost":           {scheduler: tombstones{err: errors.New("no leader")}, regions: 1, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			quiet := slog.New(slog.DiscardHandler)
			n := &Node{base: quiet, log: quiet, done: make(chan error, 1), left: make(chan struct{})}
			r := &reporter{scheduler: c.scheduler, fail: n.end}
			r.accepted.Store(new(time.Now().Add(-c.silent)))
			for range 2 { // heartbeats go on until the store is closed
				r.onRemoved(t.Context(), &pdpb.StoreStats{StoreId: 4, RegionCount: c.regions})
			}
			select {
			case <-n.Drained():
				require.False(t, c.fails)
				require.Empty(t, n.Done())
			default:
				require.True(t, c.fails)
				require.Len(t, n.Done(), 1)
				require.ErrorAs(t, <-n.Done(), new(*Removed))
			}
		})
	}
}
