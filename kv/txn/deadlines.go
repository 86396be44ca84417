package txn

import (
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Deadlines connects a KV with the expiry of keys. The KV itself only stores deadlines and returns
// them: a key that is due exists until an ordinary transaction deletes it. See also overdue.go.
type Deadlines interface {
	// Allowed reports whether every store understands deadlines, and may ask the scheduler for that.
	Allowed(context.Context) (bool, error)

	// Overdue is called with an encoded key that a read has found well after its deadline. After a
	// restart, the store may not have found that key yet. Overdue must not wait.
	Overdue(key []byte, deadline uint64)

	// Now returns the time up to which keys are due, in Unix milliseconds. It must not wait.
	Now() uint64

	// Kept reports whether a user key is known not to expire at present, as on a standby.
	Kept(user []byte) bool
}

const (
	// maxDeadline is the last millisecond of the year 9999, which every interface can print.
	maxDeadline = 253402300799999

	overdueAfter = time.Second
)

func hasDeadlines(p *percolator.Prewrite) bool {
	return slices.ContainsFunc(p.Mutations, func(m percolator.Mutation) bool { return m.Deadline != 0 || m.TTL != 0 })
}

func checkDeadline(m *percolator.Mutation) error {
	switch {
	case m.Deadline == 0 && m.TTL == 0:
		return nil
	case m.Op != percolator.Put && m.Op != percolator.Insert:
		return request.Invalidf("only a put can have a deadline")
	case max(m.Deadline, m.TTL) > maxDeadline:
		return request.Invalidf("a deadline is after the year 9999: give an earlier one, or none")
	}
	return nil
}

// mustAskForDeadlines reports whether a prewrite has to wait for allowDeadlines.
func (kv *KV) mustAskForDeadlines(p *percolator.Prewrite) bool {
	return kv.deadlines != nil && !kv.deadlinesAllowed.Load() && hasDeadlines(p)
}

// allowDeadlines returns an error if a prewrite has deadlines, and some store cannot read them.
func (kv *KV) allowDeadlines(ctx context.Context, p *percolator.Prewrite) error {
	if !kv.mustAskForDeadlines(p) {
		return nil
	}

	switch allowed, err := kv.deadlines.Allowed(ctx); {
	case allowed:
		kv.deadlinesAllowed.Store(true)
		return nil
	case err == nil:
		return request.Invalidf(extpb.DeadlinesNotUpgraded)
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return &region.Busy{Reason: "cannot ask the scheduler for the feature level of deadlines"}
}

// setDeadlines converts times to live to deadlines, by this store's date. It only ever postpones a
// deadline, so it may be repeated.
func (kv *KV) setDeadlines(mutations []percolator.Mutation) {
	var now uint64
	for i := range mutations {
		m := &mutations[i]
		if m.TTL == 0 {
			continue
		}

		if now == 0 {
			now = uint64(max(kv.date().UnixMilli(), 0)) + 1 // rounded up
		}
		m.Deadline = min(max(m.Deadline, now+m.TTL), maxDeadline)
	}
}

// reportIfOverdue is called for the version that a get returns.
func (kv *KV) reportIfOverdue(key []byte, deadline uint64) {
	if deadline != 0 && kv.deadlines != nil && kv.date().Sub(time.UnixMilli(int64(deadline))) > overdueAfter {
		kv.deadlines.Overdue(key, deadline)
	}
}
