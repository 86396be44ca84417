package host

import (
	"errors"
	"sync/atomic"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// unsyncedLimit is the number of changes at which the engine syncs by itself.
const unsyncedLimit = 10_000

// diskEngine implements machine.Engine. A batch reaches the file only in Sync, so kill -9 loses as
// much of the engine as a power cut does.
type diskEngine struct {
	disk     disk
	view     atomic.Pointer[machine.View] // any goroutine may read it
	unsynced []change
}

func openEngine(d disk) (*diskEngine, error) {
	var all machine.Batch
	err := errors.Join(
		load(d, rowBucket, func(_ []byte, row engine.Op) { all.Ops = append(all.Ops, row) }),
		load(d, replicaBucket, func(_ []byte, r machine.Replica) { all.Replicas = append(all.Replicas, r) }),
	)
	e := &diskEngine{disk: d}
	e.view.Store(new(machine.View{}.With(all)))
	return e, err
}

func (e *diskEngine) View() machine.View { return *e.view.Load() }

func (e *diskEngine) Write(b machine.Batch) {
	if b.Clear != nil {
		for row := range e.View().Rows(b.Clear) {
			row.Delete = true
			e.unsynced = append(e.unsynced, changeOf(row))
		}
	}
	for _, op := range b.Ops {
		e.unsynced = append(e.unsynced, changeOf(op))
	}
	for _, r := range b.Replicas {
		e.unsynced = append(e.unsynced, change{replicaBucket, keyOf(r.RegionID), r})
	}
	e.view.Store(new(e.View().With(b)))
	if len(e.unsynced) >= unsyncedLimit {
		e.Sync()
	}
}

func (e *diskEngine) Sync() {
	if len(e.unsynced) > 0 {
		e.disk.commit(e.unsynced...)
		e.unsynced = nil
	}
}

func changeOf(op engine.Op) change {
	c := change{bucket: rowBucket, key: append([]byte{byte(op.CF)}, op.Key...)}
	if !op.Delete {
		c.value = op
	}
	return c
}
