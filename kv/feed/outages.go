package feed

import "context"

// Uptime is implemented by *uptime.Tracker. It finds the marks of a history that the cluster has
// lost, because all its disks went back to an older copy.
type Uptime interface {
	// RecordMark is called before a mark is sent, so that the mark stays valid after a crash.
	RecordMark(mark uint64)

	// OutageEnd returns the end of the outage in which a mark lies, or 0 if it lies in none. If
	// decided is false, the caller must ask again later.
	OutageEnd(ctx context.Context, mark uint64) (end uint64, decided bool, _ error)
}

// outageEnd checks a span's checkpoint before a scan. No other pass needs the check: an outage ends
// before the store's first timestamp, and so before every buffer start.
//
// Only the client's mark can be from a lost history. A later checkpoint lies in an outage if a lock
// from just before a crash holds it there.
func (w *Watch) outageEnd(ctx context.Context, s *span) (end uint64, decided bool, _ error) {
	uptime := w.feed.opts.Uptime
	if uptime == nil || w.Raw || s.checkpoint != s.clientMark || s.checkpoint == w.ClockTime {
		return 0, true, nil
	}
	return uptime.OutageEnd(ctx, s.checkpoint)
}

// recordMark precedes each response.
func (w *Watch) recordMark() {
	if uptime := w.feed.opts.Uptime; uptime != nil && !w.Raw {
		uptime.RecordMark(w.out.maxMark)
	}
}
