package deadlines

import (
	"context"
	"fmt"
	"time"

	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/sim"
)

// Hot keys are written again and again. A cold key is written once, so no later write returns it to an
// index that has lost it.
const (
	coldTTL = 10 * time.Second // at most
	longTTL = time.Hour        // it ends only with PassAllDeadlines

	// A write that aims at a deadline begins at most this long before or after it.
	aimWindow = 150 * time.Millisecond
)

type operation int

const (
	putTTL operation = iota
	putUntil
	put
	remove
	increment
	lockOnly
)

// write is what a client asks for on one key.
type write struct {
	key      string
	op       operation
	ttl      time.Duration // of putTTL
	deadline time.Time     // of putUntil
}

// commit is a client's transaction. Its times are true ones.
type commit struct {
	writes        []write
	began, called time.Time // before Begin, and before Commit
}

// Step runs one transaction.
func (r *Run) Step(ctx context.Context, client *kv.Client, tasks *sim.Tasks) error {
	c := &commit{writes: r.drawWrites()}
	if left := r.newest[c.writes[0].key].deadline.Sub(r.Now()); left > 0 && left < time.Second {
		if err := tasks.Sleep(ctx, left-aimWindow+r.upTo(2*aimWindow)); err != nil {
			return err
		}
	}

	c.began = r.Now()
	pessimistic := r.Rand.IntN(100) < r.options.pessimisticPercent
	tx, err := client.BeginWith(ctx, kv.TxOptions{Pessimistic: pessimistic, LockWait: time.Second})
	if err != nil {
		return err
	}
	for _, w := range c.writes {
		if err := r.apply(ctx, tx, w); err != nil {
			_ = tx.Rollback(ctx) // or else its locks expire
			return err
		}
	}
	if r.happens(5) { // this time must not count against a time to live
		_ = tasks.Sleep(ctx, r.upTo(time.Second)) // Commit notices if ctx is done
	}

	c.called = r.Now()
	r.commits[uint64(tx.StartTS())] = c
	if err := tx.Commit(ctx); err != nil {
		return err
	}
	r.count(sim.Transactions)
	return nil
}

// drawWrites returns one or more writes of different keys. Any of them may become the primary key.
func (r *Run) drawWrites() (writes []write) {
	o := r.options
	if r.Rand.IntN(4) > 0 {
		for _, i := range r.Rand.Perm(o.hotKeys)[:1+r.Rand.IntN(2)] {
			op := pick(r.Rand, putTTL, putTTL, putTTL, putTTL, putUntil, put, remove, increment, increment, lockOnly)
			writes = append(writes, r.newWrite(string(r.Keys[i*len(r.Keys)/o.hotKeys]), op, o.ttl))
		}
		return writes
	}

	prefix := pick(r.Rand, r.Keys...)
	for range 1 + r.Rand.IntN(8) {
		r.serial++
		op, ttl := pick(r.Rand, putTTL, putTTL, putUntil, put), pick(r.Rand, o.ttl, coldTTL, coldTTL, longTTL)
		writes = append(writes, r.newWrite(fmt.Sprintf("%s/%d", prefix, r.serial), op, ttl))
	}
	return writes
}

// newWrite draws a lifetime. An absolute deadline may have passed already.
func (r *Run) newWrite(key string, op operation, maxTTL time.Duration) write {
	ttl := 1 + r.upTo(maxTTL)
	return write{key: key, op: op, ttl: ttl, deadline: r.Now().Add(ttl - maxTTL/10)}
}

func (r *Run) apply(ctx context.Context, tx *kv.Tx, w write) (err error) {
	switch key := []byte(w.key); w.op {
	case putTTL:
		err = tx.PutTTL(key, r.newValue(), w.ttl)
	case putUntil:
		err = tx.PutUntil(key, r.newValue(), w.deadline)
	case put:
		err = tx.Put(key, r.newValue())
	case remove:
		err = tx.Delete(key)
	case increment:
		_, err = tx.Increment(ctx, key, 1)
	case lockOnly:
		_, _, err = tx.GetForUpdate(ctx, key)
	}
	return err
}

// newValue returns a number. Some are so long that they need a row of their own.
func (r *Run) newValue() []byte {
	r.serial++
	return fmt.Appendf(nil, "%0*d000", pick(r.Rand, 1, 1, 1, 1, mvcc.ValueInline), r.serial)
}

// DelayCommit may hold back a request of the second phase. A renewal then has its commit time, and
// may have succeeded, while its key still has the old version and a lock.
func (r *Run) DelayCommit(ctx context.Context, tasks *sim.Tasks) {
	if r.happens(r.options.latePercent) {
		_ = tasks.Sleep(ctx, r.upTo(4*aimWindow)) // the client notices if ctx is done
	}
}
