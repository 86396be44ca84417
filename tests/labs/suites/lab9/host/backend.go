package host

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// Snapshot implements backend.Backend.
func (h *host) Snapshot(_ context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	if err := h.checkStore(ref); err != nil {
		return nil, err
	}
	r := h.call(machine.Command{Region: ref.Region, Epoch: ref.Epoch, Read: true})
	if errors.As(r.Err, new(*region.Undetermined)) { // a read has no effect, so the client may repeat it
		return nil, &region.NotLeader{Region: ref.Region}
	}
	if r.Err != nil {
		return nil, forClient(ref, r.Err)
	}
	if o.Fresh != nil {
		o.Fresh() // its moment does not matter, because no lock is kept outside the engine
	}
	return snapshot{r}, nil
}

// Write implements backend.Backend.
func (h *host) Write(ctx context.Context, ref region.Ref, w *backend.Write) error {
	if len(w.Ranges) > 0 {
		return h.deleteRanges(ctx, ref, w.Ranges)
	}
	result := make(chan error, 1)
	h.Submit(ref, w, func(err error) { result <- err })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// deleteRanges reads the rows and then deletes them, because a command cannot name a range. A row
// that is added in between stays.
func (h *host) deleteRanges(ctx context.Context, ref region.Ref, ranges []engine.Range) error {
	view, err := h.Snapshot(ctx, ref, backend.Read{})
	if err != nil {
		return err
	}
	w := &backend.Write{Term: view.Term()}
	for _, r := range ranges {
		rows := view.Iterator(r.CF, engine.IterOptions{Lower: r.From, Upper: r.To})
		for ok := rows.First(); ok && region.Contains(view.Region(), rows.Key()); ok = rows.Next() {
			w.Batch.Delete(r.CF, rows.Key())
		}
	}
	return h.Write(ctx, ref, w)
}

// Submit implements backend.Backend.
func (h *host) Submit(ref region.Ref, w *backend.Write, done func(error)) {
	if err := h.admit(ref, w); err != nil || w.Batch.Len() == 0 {
		done(err)
		return
	}
	c := machine.Command{Region: ref.Region, Epoch: ref.Epoch, Term: w.Term, Write: w.Batch.Ops()}
	h.submit(c, func(r machine.Response) { done(forClient(ref, r.Err)) })
}

// OnLead implements backend.Backend. Only the waits for pessimistic locks would need it.
func (h *host) OnLead(func(region, term uint64)) {}

// admit returns the reason for which a write cannot become a command, or nil.
func (h *host) admit(ref region.Ref, w *backend.Write) error {
	ops := w.Batch.Ops()
	switch {
	case len(w.Ranges) > 0:
		return unsupported("the asynchronous deletion of a range")
	case len(w.Unchanged) > 0 || w.Floor != 0:
		return unsupported("garbage collection")
	case slices.ContainsFunc(ops, isPessimisticLock):
		return unsupported("pessimistic transactions")
	}
	if err := h.checkStore(ref); err != nil || len(ops) == 0 {
		return err
	}
	return h.claimKind(ops[0].CF != engine.Raw)
}

func (h *host) checkStore(ref region.Ref) error {
	if ref.Store != 0 && ref.Store != h.id.Store {
		return &region.StoreNotMatch{Asked: ref.Store, Actual: h.id.Store}
	}
	return nil
}

func isPessimisticLock(op engine.Op) bool {
	if op.CF != engine.Lock || op.Delete {
		return false
	}
	lock, err := mvcc.DecodeLock(op.Key, op.Value)
	return err == nil && lock.Kind == mvcc.Pessimistic
}

func unsupported(what string) error { return request.Invalidf("%s does not support %s", release, what) }

// forClient turns an error that TiKV's protocol lacks, such as one of Raft, into one after which
// clients retry.
func forClient(ref region.Ref, err error) error {
	known := []any{
		new(*region.Undetermined), new(*region.NotLeader), new(*region.NotFound), new(*region.EpochNotMatch),
		new(*region.KeyNotInRegion), new(*region.StaleCommand), new(*region.Busy),
	}
	if err == nil || slices.ContainsFunc(known, func(target any) bool { return errors.As(err, target) }) {
		return err
	}
	return fmt.Errorf("%w: %w", &region.StaleCommand{Region: ref.Region}, err)
}
