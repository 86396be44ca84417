package client

import (
	"fmt"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// Entry is a transactional key with its value, the time of its commit, and its deadline.
type Entry struct {
	Key, Value []byte

	// Commit is the timestamp at which the value was committed. Every put of the key raises it, even
	// one of the same value, so it serves as the key's version, like etcd's ModRevision. It is 0 for
	// a missing key and for the transaction's own write.
	Commit Timestamp

	// Deadline is zero if the key does not expire. It may have passed, by up to five seconds in a read
	// of the present. For the transaction's own [Tx.PutTTL] it is an estimate.
	Deadline time.Time
}

// PutTTL is like [Tx.Put], and makes the cluster delete the key when ttl has passed since the commit
// began. The deletion is never early, and normally less than a second late. Any later put or delete
// of the key ends the deadline. A ttl of 0 means none.
//
// If the deletion is more than five seconds late, as after an outage, reads of the present wait for it.
// A transaction that has already read something then fails with [ErrConflict].
//
// The commit returns [*Refused] until all servers run a release that has deadlines. Do not use them
// with TiKV, which has none.
func (tx *Tx) PutTTL(key, value []byte, ttl time.Duration) error {
	if ttl < 0 {
		return refused("put", fmt.Sprintf("the time to live %v is negative", ttl))
	}
	return tx.put(key, value, lifetime{ttl: ttl})
}

// PutUntil is like [Tx.PutTTL], but takes the deadline itself, as an [Entry] has it. The zero time
// means none. If the deadline has passed, the key is written, and deleted soon afterwards.
func (tx *Tx) PutUntil(key, value []byte, deadline time.Time) error {
	switch {
	case deadline.IsZero():
		return tx.Put(key, value)
	case deadline.UTC().Year() > 9999:
		return refused("put", "the deadline is after the year 9999: give an earlier one, or none")
	}
	return tx.put(key, value, lifetime{deadline: deadlineOf(deadline)})
}

// lifetime says when a value expires. At most one field is set.
type lifetime struct {
	deadline uint64 // Unix milliseconds
	ttl      time.Duration
}

// row is a pair that a transaction has read or written. A nil value is a deletion.
type row struct {
	Pair
	lifetime
	commit uint64 // when a stored value was committed; 0 for the transaction's own write
}

// storedRow returns the row of a value in a store's response.
func storedRow(key, value []byte, commit, deadline uint64) row {
	return row{Pair{Key: key, Value: present(value)}, lifetime{deadline: deadline}, commit}
}

// deadlineOf rounds a time up to Unix milliseconds. It never returns 0.
func deadlineOf(t time.Time) uint64 {
	return uint64(max(t.Add(time.Millisecond-1).UnixMilli(), 1))
}

// entry converts a row. key is the row's key as the caller knows it.
func (c *Client) entry(key []byte, r row) Entry {
	e := Entry{Key: key, Value: r.Value, Commit: Timestamp(r.commit)}
	if r.ttl != 0 {
		e.Deadline = c.options.Env.Now().Add(r.ttl)
	} else if r.deadline != 0 {
		e.Deadline = time.UnixMilli(int64(r.deadline))
	}
	return e
}

// addLifetime makes a put expire. age is that of the transaction.
//
// The leader adds a time to live to its own clock. If that is behind, the next leader would delete
// the key early, so the client also sends a lower bound. The bound uses the earlier of the client's
// and the scheduler's clock. Thus no single wrong clock makes a deadline early, and only the
// leader's can make it late.
func (tx *Tx) addLifetime(m *kvrpcpb.Mutation, l lifetime, age time.Duration) {
	extpb.SetExpiringPut(m)
	if l.ttl == 0 {
		extpb.Mutation(m).AddDeadline(l.deadline)
		return
	}

	now := min(deadlineOf(tx.client.options.Env.Now()), deadlineOf(tx.StartTS().Time().Add(age)))
	ttl := uint64((l.ttl-1)/time.Millisecond) + 1
	extpb.Mutation(m).AddDeadline(now + ttl)
	extpb.Mutation(m).AddTimeToLive(ttl)
}
