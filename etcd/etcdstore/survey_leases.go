package etcdstore

import (
	"bytes"
	"time"

	"github.com/flotillakv/flotilla/internal/etcdrow"
)

// LostLeaseTTL is the time to live of a lease of which Rebuild finds only keys. It leaves the holder
// time to renew the lease, and an administrator time to put the keys again.
const LostLeaseTTL = 10 * time.Minute

// leaseSurvey collects what the rows say about leases. The rows of leases and keys decide, and the
// two indexes are derived from them.
type leaseSurvey struct {
	leases map[int64]lease
	copies map[int64]lease // from the index of deadlines
	keys   map[int64][][]byte
	index  map[string][]byte // the rows of both indexes
	now    time.Time         // by the cluster's clock
}

func newLeaseSurvey(now time.Time) *leaseSurvey {
	return &leaseSurvey{
		leases: make(map[int64]lease), copies: make(map[int64]lease),
		keys: make(map[int64][][]byte), index: make(map[string][]byte), now: now,
	}
}

// accept takes the row of a lease or of an index, and reports whether it has the format.
func (ls *leaseSurvey) accept(row, value []byte) bool {
	switch l, err := decodeLease(value); {
	case row[0] == etcdrow.Bound && bytes.Equal(value, boundValue):
		ls.index[string(row)] = boundValue
	case err != nil || !l.exists():
		return false
	case bytes.Equal(row, leaseRow(l.id)):
		ls.leases[l.id] = l
	case bytes.Equal(row, l.dueRow()):
		ls.index[string(row)], ls.copies[l.id] = l.encode(), l
	default:
		return false
	}
	return true
}

// reconcileLeases gives every key the lease that it names, and corrects the indexes.
func (s *survey) reconcileLeases(ls *leaseSurvey) {
	expect := func(row, value []byte) {
		if !bytes.Equal(ls.index[string(row)], value) {
			s.changes[string(row)] = repair{value: value}
			s.IndexRows++
		}
		delete(ls.index, string(row))
	}

	for id, keys := range ls.keys {
		if !ls.leases[id].exists() {
			ls.leases[id] = s.replaceLostLease(ls, id)
		}
		for _, key := range keys {
			expect(boundRow(id, key), boundValue)
		}
	}
	for _, l := range ls.leases {
		expect(l.dueRow(), l.encode())
	}

	for row := range ls.index {
		expect([]byte(row), nil)
	}
}

// replaceLostLease restores a lease from its copy if that exists, and otherwise grants it again.
// Without any lease, a key that stands for a lock would stay for ever.
func (s *survey) replaceLostLease(ls *leaseSurvey, id int64) lease {
	l := ls.copies[id]
	if !l.exists() {
		now := max(time.Now().UnixMilli(), ls.now.UnixMilli())
		l = lease{id: id, ttl: int64(LostLeaseTTL / time.Second), deadline: now + LostLeaseTTL.Milliseconds()}
		s.Orphans = append(s.Orphans, ls.keys[id]...)
	}

	s.changes[string(leaseRow(id))], s.Damaged = repair{value: l.encode()}, true
	return l
}
