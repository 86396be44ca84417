package apply

import (
	"bytes"

	"github.com/flotillakv/flotilla/internal/base"
)

// reportDeletions tells OnDeletion which keys the remaining operations of a command will delete.
// It takes a copy of the command, so the caller still reads them all.
func (r *Round) reportDeletions(a *Applier, rest command, time uint64) error {
	if r.OnDeletion == nil {
		return nil
	}

	// Single rows are the locks of one range, so one report covers them.
	var first, last []byte
	for {
		op, ok, err := rest.next()
		if err != nil {
			return err
		}
		if !ok {
			break
		}

		switch {
		case op.kind == opDeleteRange && len(op.arg) == 0:
			r.OnDeletion(op.key, a.region.EndKey, time)
		case op.kind == opDeleteRange:
			r.OnDeletion(op.key, op.arg, time)
		case op.kind != opDelete && op.kind != opDeleteUnchanged:
		case first == nil:
			first, last = op.key, op.key
		case bytes.Compare(op.key, first) < 0:
			first = op.key
		case bytes.Compare(op.key, last) > 0:
			last = op.key
		}
	}

	if first != nil {
		r.OnDeletion(first, base.NextKey(last), time)
	}
	return nil
}
