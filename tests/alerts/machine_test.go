package alerts

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/tests/process"
	"github.com/flotillakv/flotilla/tests/rig"
)

// machine is the clock and the disk of one store.
type machine struct {
	env.Env
	ahead, syncTakes atomic.Int64 // durations
}

func (m *machine) Now() time.Time { return m.Env.Now().Add(time.Duration(m.ahead.Load())) }

func (m *machine) disk() vfs.FS {
	return errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData {
			return m.Sleep(context.Background(), time.Duration(m.syncTakes.Load()))
		}
		return nil
	}))
}

func aMachineIsFaulty(t *testing.T) {
	faulty := &machine{Env: env.Real()}
	offset, err := process.FreeOffset(3)
	require.NoError(t, err)
	c := rig.StartEmbedded(t, embedded.Options{
		Dir: t.TempDir(), Engine: "pebble", FixedPorts: true, PortOffset: offset,
		AdjustStore: func(i int, o *node.Options) {
			o.Config.RaftStore.ConsistencyCheckCycle = quantity.Duration(2 * time.Second)
			o.Config.RaftStore.StoreHeartbeatInterval = quantity.Duration(2 * time.Second)
			if i == 2 {
				o.Host.Clock, o.Host.FS = faulty, faulty.disk()
			}
		},
	})
	targets := []string{process.Loopback(process.SchedulerPort + 2 + offset)}
	for _, s := range c.Stores() {
		targets = append(targets, s.StatusAddr())
	}
	p := startPrometheus(t, targets, nil)
	p.requireSilent(aMoment)

	// The consistency checks keep the Raft log busy.
	faulty.ahead.Store(int64(time.Minute))
	faulty.syncTakes.Store(int64(3 * time.Second))
	p.awaitFiring("ClocksDiffer", "StoreSlow")
	faulty.ahead.Store(0)
	faulty.syncTakes.Store(0)

	// Each store has other rows, until two agree again.
	spoil := func(store int, value string) {
		batch := new(engine.Batch)
		batch.Put(engine.Raw, []byte("k"), []byte(value))
		_, err := c.Store(store).Engine().Write(batch)
		require.NoError(t, err)
	}
	spoil(0, "a")
	spoil(1, "b")
	p.awaitFiring("ReplicasDiffer")
	p.awaitValue(`flotilla_scheduler_findings{code="replicas-differ"} > 0`) // these two alerts have a second source
	spoil(1, "a")
	p.awaitFiring("ReplicaQuarantined")
	p.awaitValue(`flotilla_scheduler_findings{code="replica-quarantined"} > 0`)
}
