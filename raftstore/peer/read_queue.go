package peer

import (
	"encoding/binary"
	"slices"
)

// readQueue holds the reads of one peer that cannot be served by lease.
//
// A read waits for a round of Raft's read index, which all waiting reads share; then for a quorum
// to confirm that round; and then for the engine to have applied its index. It only keeps the
// replies in order. The peer asks Raft, and answers them. The zero value is empty.
type readQueue[R any] struct {
	Sleeping []R // came while the group sleeps
	Waiting  []R // for the next round

	asked   []readRound[R]
	applied []readRound[R] // confirmed; waiting for the engine
	last    uint64         // number of the last round
}

type readRound[R any] struct {
	number  uint64
	index   uint64
	replies []R
}

// Add queues a read. If index is not 0, the read only waits until that is applied. Otherwise it
// waits for a round, or with sleeping for the renewal of a hibernating leader's lease.
func (q *readQueue[R]) Add(reply R, index uint64, sleeping bool) {
	switch {
	case index != 0:
		q.applied = append(q.applied, readRound[R]{index: index, replies: []R{reply}})
	case sleeping:
		q.Sleeping = append(q.Sleeping, reply)
	default:
		q.Waiting = append(q.Waiting, reply)
	}
}

// Any reports whether there are reads that are not answered.
func (q *readQueue[R]) Any() bool {
	return len(q.Sleeping)+len(q.Waiting)+len(q.asked)+len(q.applied) > 0
}

// Rounds returns the number of rounds that are not confirmed yet.
func (q *readQueue[R]) Rounds() int { return len(q.asked) }

// NeedsRound reports whether a round should begin. That is so if reads wait for one. It is also so if
// a read waits for an entry that is durable here, and not known to be committed. The leader would say
// that only with its next append or heartbeat, and a round makes it send a heartbeat at once.
func (q *readQueue[R]) NeedsRound(committed, durable uint64) bool {
	return len(q.Waiting) > 0 || len(q.asked) == 0 && slices.ContainsFunc(q.applied, func(r readRound[R]) bool {
		return len(r.replies) > 0 && committed < r.index && r.index <= durable
	})
}

// Begin makes a round of all waiting reads; ctx names it in Raft.
func (q *readQueue[R]) Begin() (ctx []byte) {
	q.last++
	q.asked = append(q.asked, readRound[R]{number: q.last, replies: q.Waiting})
	q.Waiting = nil
	return binary.BigEndian.AppendUint64(nil, q.last)
}

// OnConfirmed records the index a round must see.
func (q *readQueue[R]) OnConfirmed(ctx []byte, index uint64) {
	if len(ctx) != 8 {
		return // not ours
	}
	number := binary.BigEndian.Uint64(ctx)
	for i, round := range q.asked {
		if round.number == number {
			round.index = index
			q.applied = append(q.applied, round)
			q.asked = append(q.asked[:i], q.asked[i+1:]...)
			return
		}
	}
}

// Ready removes and returns the reads whose index has been applied.
func (q *readQueue[R]) Ready(applied uint64) (replies []R) {
	kept := q.applied[:0]
	for _, round := range q.applied {
		if round.index <= applied {
			replies = append(replies, round.replies...)
		} else {
			kept = append(kept, round)
		}
	}
	clear(q.applied[len(kept):])
	q.applied = kept
	return replies
}

// Clear removes and returns all reads.
func (q *readQueue[R]) Clear() (replies []R) {
	for _, round := range slices.Concat(q.asked, q.applied) {
		replies = append(replies, round.replies...)
	}
	replies = slices.Concat(replies, q.Sleeping, q.Waiting)
	*q = readQueue[R]{last: q.last}
	return replies
}
