package txn

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// ErrAppenderEnded means that an Appender may not be the only writer of its range. Nothing was written.
var ErrAppenderEnded = errors.New("another transaction has written to the range, or the region has changed")

// Appender commits transactions with ascending keys at the end of a range, for a caller in the
// leader's own process. Each is an ordinary one-phase commit, with three differences:
//
//   - It need not wait for the commit before it, and is applied only if that commit is applied.
//   - Readers wait for it until the caller has released it, so nobody sees it before the caller does.
//   - The Appender ends before any other write to the rest of the range is proposed, and with the
//     leader's term. Until then the caller knows all versions there, without reading them.
//
// Other writers are never held back. Append belongs to one goroutine.
type Appender struct {
	kv      *KV
	ref     region.Ref
	term    uint64
	last    region.Link
	onEnd   func()
	ended   atomic.Bool
	watched engine.Range // encoded; guarded by appenders.mu
}

// OpenAppender returns an Appender for the user keys in [from, to), which must be in the region. It
// returns ErrAppenderEnded if one of these keys is locked, or has changed after a timestamp. It ends
// any other Appender on these keys.
//
// onEnd is called once when the Appender ends. It must not block.
func (kv *KV) OpenAppender(ctx context.Context, ref region.Ref, from, to []byte, since uint64, onEnd func()) (*Appender, error) {
	a := &Appender{
		kv: kv, ref: ref, last: region.Link{Chain: new(region.Chain)}, onEnd: onEnd,
		watched: engine.Range{From: mvcc.EncodeKey(from), To: mvcc.EncodeKey(to)},
	}

	// Earlier writes hold their latches until they are applied, and later ones find the Appender.
	latched, err := kv.latches.AcquireRange(ctx, a.watched.From, a.watched.To)
	if err != nil {
		return nil, err
	}
	defer latched.Release()

	view, err := kv.backend.Snapshot(ctx, ref, backend.Read{ForWrite: true})
	if err != nil {
		return nil, err
	}
	defer view.Close()

	if err := kv.checkUnchanged(view, a.watched, since); err != nil {
		return nil, err
	}
	a.term = view.Term()
	kv.settler.settled(view.Region(), a.term) // so that the first commit need not wait
	kv.appenders.end(ref.Region, a.overlaps)  // appends take no notice of each other
	kv.appenders.add(a)
	return a, nil
}

// checkUnchanged returns nil if a view has a whole range, which has no lock and no later version.
func (kv *KV) checkUnchanged(view backend.Snapshot, keys engine.Range, since uint64) error {
	r := view.Region()
	if !region.Contains(r, keys.From) || !region.ContainsEnd(r, keys.To) || kv.deletedAfter(view, keys.From, keys.To, since) != 0 {
		return ErrAppenderEnded
	}

	locks := view.Iterator(engine.Lock, engine.IterOptions{Lower: keys.From, Upper: keys.To, KeyOnly: true})
	changed, err := locks.First(), locks.Err()
	_ = locks.Close() // Err has reported any failure

	versions := mvcc.NewCursor(view, keys.From, keys.To, percolator.Newest, false)
	defer versions.Close()
	for !changed && versions.Next() {
		_, newest := versions.Key()
		changed = newest.Commit > since
	}

	if changed {
		return ErrAppenderEnded
	}
	return errors.Join(err, versions.Err())
}

// REQUIRES: appenders.mu.
func (a *Appender) overlaps(other *Appender) bool {
	return a.watched.Contains(other.watched.From) || other.watched.Contains(a.watched.From)
}

// Term returns the leader's term, with which the Appender ends.
func (a *Appender) Term() uint64 { return a.term }

// Ended reports whether another transaction may have written to the range. A change of the region's
// term or epoch may show only a moment later, so a read also needs the lease of that term.
func (a *Appender) Ended() bool { return a.ended.Load() }

// Close ends the Appender. Its commits in flight continue.
func (a *Appender) Close() {
	a.kv.appenders.end(a.ref.Region, func(other *Appender) bool { return other == a })
}

// Append proposes a commit of keys that are above all keys of the earlier commits. Its commit time is
// above a timestamp, which the scheduler must have reached. After an error nothing is written, and
// the Appender has ended.
func (a *Appender) Append(ctx context.Context, puts []percolator.Mutation, after uint64) (_ *Appended, err error) {
	defer func() {
		if err != nil {
			a.Close()
		}
	}()

	// The scheduler never allocates the logical part 0. Another transaction with the same start would
	// take this commit for its own.
	start := base.ComposeTS(int64(base.Physical(after)), 0)
	p := percolator.Prewrite{Start: start, Primary: puts[0].Key, Mutations: puts, MinCommit: after + 1, Protocol: percolator.OnePhase}
	if err := a.kv.checkPrewrite(&p); err != nil {
		return nil, err
	}

	c := a.kv.newPrewrite(p)
	c.appends = true
	change, err := a.decide(ctx, c)
	for err == errUnsettled {
		if err = c.awaitCalculation(ctx); err == nil {
			change, err = a.decide(ctx, c)
		}
	}
	if err != nil {
		return nil, err
	}

	a.last.Number++
	change.Term, change.Link = a.term, a.last
	a.kv.appenders.advance(a, mvcc.After(c.keys[len(c.keys)-1].Stored))

	appended := &Appended{command: &c.command, known: env.NewEvent(a.kv.env)}
	a.kv.backend.Submit(a.ref, change, func(err error) {
		if err != nil {
			a.Close()
		}
		appended.outcome = err
		appended.Release()
		appended.known.Wake()
	})
	return appended, nil
}

// decide returns the write of a prewrite, which then holds its latches.
func (a *Appender) decide(ctx context.Context, c *prewrite) (*backend.Write, error) {
	if !a.kv.tryLatch(&c.command) {
		return nil, ErrAppenderEnded
	}

	// Another writer of these keys has ended the Appender before it has released their latches.
	if a.Ended() {
		c.release()
		return nil, ErrAppenderEnded
	}

	change, writing := a.kv.decide(ctx, a.ref, commands{&c.command})
	if len(writing) == 0 && c.Err == nil { // the keys have this start already
		return nil, ErrAppenderEnded
	}
	return change, c.Err
}

// Appended is a commit of an Appender. The caller must release it.
type Appended struct {
	command  *command
	known    env.Event
	outcome  error
	releases atomic.Int32 // by the caller, and when the outcome is known
}

// Commit returns the commit time.
func (c *Appended) Commit() uint64 { return c.command.Commit }

// Wait returns nil when the commit is applied. After region.Undetermined or the context's error it may
// still be applied. After any other error it never is, and neither are the later commits.
func (c *Appended) Wait(ctx context.Context) error {
	if err := c.known.Wait(ctx); err != nil {
		return err
	}
	return c.outcome
}

// Release lets readers see the commit, as soon as its outcome is known.
func (c *Appended) Release() {
	if c.releases.Add(1) == 2 {
		c.command.release()
	}
}

// appenders has the open Appenders of a store.
type appenders struct {
	count atomic.Int64 // spares most stores the mutex

	mu       sync.Mutex
	byRegion map[uint64][]*Appender
}

func (t *appenders) add(a *Appender) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.byRegion == nil {
		t.byRegion = make(map[uint64][]*Appender)
	}
	t.byRegion[a.ref.Region] = append(t.byRegion[a.ref.Region], a)
	t.count.Add(1)
}

// advance stops watching the keys below one that is encoded.
func (t *appenders) advance(a *Appender, from []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	a.watched.From = from
}

// noteWrite must precede every other write of a region's keys. REQUIRES: the keys are latched.
func (t *appenders) noteWrite(region uint64, keys []percolator.Key) {
	t.end(region, func(a *Appender) bool {
		i, _ := slices.BinarySearchFunc(keys, a.watched.From, func(k percolator.Key, from []byte) int {
			return bytes.Compare(k.Stored, from)
		})
		return i < len(keys) && a.watched.Contains(keys[i].Stored)
	})
}

// endAll ends the Appenders of a region.
func (t *appenders) endAll(region uint64) { t.end(region, func(*Appender) bool { return true }) }

func (t *appenders) end(region uint64, selected func(*Appender) bool) {
	if t.count.Load() == 0 {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	open, found := t.byRegion[region]
	if !found {
		return
	}
	t.byRegion[region] = slices.DeleteFunc(open, func(a *Appender) bool {
		if !selected(a) {
			return false
		}
		a.ended.Store(true)
		t.count.Add(-1)
		a.onEnd()
		return true
	})
	if len(t.byRegion[region]) == 0 {
		delete(t.byRegion, region)
	}
}
