package txn

import (
	"time"

	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// Deadlines connects a KV with the expiry of keys. The KV itself only stores deadlines and returns
// them: a key that is due exists until an ordinary transaction deletes it. See also overdue.go.
type Deadlines interface {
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
