package lockwait

import (
	"cmp"
	"container/list"
	"time"

	"github.com/google/btree"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// pauseAfterConflict is how long a free key is kept for a waiter that has met a write conflict. Its
// client needs a new timestamp to ask again. The waiters behind it would only meet the same
// conflict, and all come back at once.
const pauseAfterConflict = 20 * time.Millisecond

// queue holds the waiters of one key. The table's mutex guards it.
type queue struct {
	table   *Table
	key     percolator.Key
	waiters *btree.BTreeG[*Waiter]
	bytes   int

	// The key is held, or a waiter has the turn, or the queue is paused.
	held   bool
	turn   *Waiter
	paused bool

	lock    mvcc.Lock // of the holder, or of the last one
	round   uint64    // counts the holders
	changed time.Time // when the key was last taken or freed; zero if that was before the queue began
	overdue list.List // of *Waiter whose time is over, and that have yet to see a holder

	pausedIn uint64 // the round of the last pause
	expected uint64 // the transaction that it was for
	restarts bool   // it has not returned, so the key's clients seem to begin new transactions
}

func newQueue(t *Table, key percolator.Key, lock mvcc.Lock) *queue {
	const degree = 16
	return &queue{table: t, key: key, lock: lock, held: true, round: 1, waiters: btree.NewG(degree, func(a, b *Waiter) bool {
		return cmp.Or(cmp.Compare(a.request.Start, b.request.Start), cmp.Compare(a.arrival, b.arrival)) < 0
	})}
}

// hold records that the key has a lock.
func (q *queue) hold(lock mvcc.Lock) {
	same := q.held && q.lock.Start == lock.Start
	if q.lock = lock; same {
		return
	}
	q.held, q.turn, q.paused = true, nil, false
	q.round, q.changed = q.round+1, q.table.o.Env.Now()
	// A client may have sent its request twice.
	q.waiters.AscendGreaterOrEqual(&Waiter{request: Request{Start: lock.Start}}, func(w *Waiter) bool {
		own := w.request.Start == lock.Start
		if own {
			w.wake()
		}
		return own
	})
	for q.overdue.Len() > 0 {
		if w := q.overdue.Remove(q.overdue.Front()).(*Waiter); w.asleep() {
			w.end(w.timeout(q))
		}
	}
}

// free records that the key has no lock.
func (q *queue) free() {
	if q.held {
		q.held, q.changed = false, q.table.o.Env.Now()
		q.advance()
	}
}

// advance gives the turn to the first waiter if nobody else has a claim to the key.
func (q *queue) advance() {
	if first, found := q.waiters.Min(); found && !q.held && !q.paused && q.turn == nil {
		q.turn = first
		first.wake()
	}
}

// pause keeps the key for the next request of a transaction, once after each holder.
func (q *queue) pause(start uint64) {
	if q.pausedIn == q.round {
		return
	}
	round := q.round
	q.paused, q.pausedIn, q.expected = true, round, start
	q.table.after(pauseAfterConflict, func() {
		if q.paused && q.round == round {
			q.paused, q.restarts = false, true
			q.advance()
		}
	})
}

// invites reports whether a request ends the pause and gets the turn. Where clients begin a new
// transaction after a conflict, any request may be the expected one.
func (q *queue) invites(start uint64) bool {
	if start == q.expected {
		q.restarts = false
	}
	return q.paused && (start == q.expected || q.restarts)
}
