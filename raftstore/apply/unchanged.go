package apply

import (
	"bytes"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// deleteUnchanged stages the deletion of a row whose value begins with op.arg. The result
// depends only on the earlier entries of the region, not on where batches end.
//
// A damaged row stays, because this replica cannot know what the others decide. Reads of
// the row keep failing, and the consistency check that OnDamage requests replaces the
// replica. An error would stop the store at the same entry after every restart.
func (r *Round) deleteUnchanged(a *Applier, op operation) error {
	value, found, err := r.before.get(r.engine, &r.batch, op.cf, op.key)
	switch {
	case errors.As(err, new(*engine.Corrupt)):
		if r.OnDamage != nil {
			r.OnDamage(a.region.Id, err)
		}
	case err != nil:
		return errors.Wrap(err, "read the row of a conditional delete")
	case found && bytes.HasPrefix(value, op.arg):
		op.kind = opDelete
		a.written.count(&op)
		r.batch.Delete(op.cf, op.key)
	}
	return nil
}

// rowsBefore reads rows as the operations staged so far leave them. It indexes a batch
// only when it is asked, so other batches pay nothing.
type rowsBefore struct {
	view    engine.Snapshot // of the current command; nil until it is needed
	staged  map[rowKey]int  // the position of a row's last operation in the batch
	indexed int             // how many operations of the batch staged covers
}

type rowKey struct {
	cf  engine.CF
	key string
}

func (b *rowsBefore) get(e engine.Engine, batch *engine.Batch, cf engine.CF, key []byte) (value []byte, found bool, err error) {
	if b.staged == nil {
		b.staged = map[rowKey]int{}
	}
	ops := batch.Ops()
	for ; b.indexed < len(ops); b.indexed++ {
		b.staged[rowKey{ops[b.indexed].CF, string(ops[b.indexed].Key)}] = b.indexed
	}
	if i, ok := b.staged[rowKey{cf, string(key)}]; ok {
		return ops[i].Value, !ops[i].Delete, nil
	}
	if b.view == nil {
		b.view = e.Snapshot()
	}
	return b.view.Get(cf, key)
}

// close releases the view. It must be called before the region's rows change in the engine.
func (b *rowsBefore) close() {
	if b.view != nil {
		b.view.Close()
		b.view = nil
	}
}

// forgetBatch must be called when the batch has been written.
func (b *rowsBefore) forgetBatch() { b.staged, b.indexed = nil, 0 }
