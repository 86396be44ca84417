package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/isolation"
)

// Kind is a kind of transactions. The package comment describes them.
type Kind int

// The kinds.
const (
	Bank Kind = iota
	LongFork
	Lists
	Skew
	Mixed
	Booking
	kinds
)

// Options configures a Workload.
type Options struct {
	// Keys are at least four distinct keys for each kind. A full list continues under its key
	// followed by "#" and a number. The range from the first key to the last one and its
	// continuations must be empty at first, and only the workload may write to it.
	Keys [][]byte

	// Now returns the time on a clock that all clients share and that never goes back.
	Now func() time.Duration

	// Kinds selects the kinds; nil means all but Booking. A kind that is named twice gets two
	// shares of the keys and of the transactions.
	Kinds []Kind

	// Modes selects the modes, of which each transaction draws one. Without any, transactions are
	// optimistic and read on leaders.
	Modes []Mode

	// LockWait is client.TxOptions.LockWait.
	LockWait time.Duration

	// Shortcuts adds the calls that save round trips: gets without a timestamp, locking reads of
	// several keys at once, and write-only transactions among those of Mixed.
	Shortcuts bool

	// Disposable are keys outside the workload's range. Some transactions also put one of them, which
	// the history leaves out, so the caller may delete them in any way.
	Disposable [][]byte
}

// A Workload runs transactions and records them. It is safe for concurrent use.
type Workload struct {
	now   func() time.Duration
	kinds []Kind
	all   []string // sorted, and followed by the end of the workload's range
	keys  [kinds][]string

	modes      []Mode
	lockWait   time.Duration
	shortcuts  bool
	disposable [][]byte

	mu        sync.Mutex
	history   isolation.History
	unsettled []unsettled
	earliest  uint64              // that a commit may have if it begins now
	early     []isolation.Finding // commits that were earlier
	retired   []int               // for each key of Lists, the number of its full lists
}

// unsettled is a transaction whose commit returned an unknown outcome.
type unsettled struct {
	txn int
	err error
}

// groupSize is the number of keys that a reader of LongFork reads, and the least for any kind.
const groupSize = 4

// New returns a workload with an empty history. It panics if a kind gets too few keys.
func New(o Options) *Workload {
	w := &Workload{now: o.Now, kinds: o.Kinds, modes: o.Modes, lockWait: o.LockWait, shortcuts: o.Shortcuts, disposable: o.Disposable}
	if len(w.kinds) == 0 {
		w.kinds = []Kind{Bank, LongFork, Lists, Skew, Mixed}
	}
	end := ""
	for _, key := range o.Keys {
		w.all, end = append(w.all, string(key)), max(end, string(key)+"$") // "$" follows "#"
	}
	slices.Sort(w.all)
	if w.all = slices.Compact(w.all); len(w.all) < groupSize*len(w.kinds) {
		panic(fmt.Sprintf("workload: %d distinct keys are too few; pass at least %d", len(w.all), groupSize*len(w.kinds)))
	}
	for i, key := range w.all {
		kind := w.kinds[i%len(w.kinds)]
		w.keys[kind] = append(w.keys[kind], key)
	}
	w.all, w.retired = append(w.all, end), make([]int, len(w.keys[Lists]))
	return w
}

// Step runs one random transaction, without a retry, and returns the client's error. Errors
// such as client.ErrConflict, ErrDeadlock and ErrLockWait are part of a correct history. Concurrent
// calls need different numbers, which must not be negative.
func (w *Workload) Step(ctx context.Context, c *client.Client, number int, r *rand.Rand) error {
	if err := w.transact(ctx, c, number, r); err != nil || !w.shortcuts || r.IntN(4) > 0 {
		return err
	}
	return w.getLatest(ctx, c, number, w.recentKey(r))
}

func (w *Workload) transact(ctx context.Context, c *client.Client, number int, r *rand.Rand) error {
	kind := w.kinds[r.IntN(len(w.kinds))]
	if w.shortcuts && kind == Mixed && r.IntN(3) == 0 {
		return w.run(ctx, c, number, w.blind(r), manner{options: client.TxOptions{WriteOnly: true}})
	}

	plans := [kinds]func(*rand.Rand) plan{w.bank, w.longFork, w.lists, w.skew, w.mixed, w.booking}
	p := plans[kind](r)
	if p.readOnly {
		return w.run(ctx, c, number, p, w.drawView(r))
	}
	if len(w.disposable) > 0 && r.IntN(8) == 0 {
		p = p.alsoPutting(w.disposable[r.IntN(len(w.disposable))])
	}
	return w.run(ctx, c, number, p, w.drawUpdate(r))
}

// earlier returns a timestamp at or just before a start or commit, or 0. Most are recent; garbage
// collection may have passed the others.
func (w *Workload) earlier(r *rand.Rand) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.history) == 0 {
		return 0
	}
	back := min(len(w.history), 64)
	if r.IntN(4) == 0 {
		back = 1 + r.IntN(len(w.history))
	}
	t := &w.history[len(w.history)-1-r.IntN(back)]
	if t.Start == 0 {
		return 0
	}
	return max(t.Start, t.Commit) - r.Uint64N(2)
}

// Settle asks for the outcomes that commits have returned as unknown so far, and records the
// answers. It stops at the first error and may be called again. Calling it is optional:
// definite outcomes make the checks sharper, but they accept unknown ones. An outcome that garbage
// collection has passed may stay unknown, which is no error.
func (w *Workload) Settle(ctx context.Context, c *client.Client) error {
	w.mu.Lock()
	open := slices.Clone(w.unsettled)
	w.mu.Unlock()
	for _, u := range open {
		commit, err := c.Settle(ctx, u.err)
		if err != nil && !errors.Is(err, client.ErrTooOld) {
			return fmt.Errorf("settle %s: %w", isolation.Name(u.txn), err)
		}
		w.update(u.txn, func(t *isolation.Txn) {
			switch {
			case commit != 0:
				t.Outcome, t.Commit, t.Ended = isolation.Committed, uint64(commit), w.now()
			case err == nil:
				t.Outcome, t.Ended = isolation.Failed, w.now()
			}
			w.unsettled = slices.DeleteFunc(w.unsettled, func(other unsettled) bool { return other.txn == u.txn })
		})
	}
	return nil
}

// Finish reads all keys in one transaction, so that a lost write cannot stay unseen. Call it
// after the last Step, and again if it fails.
func (w *Workload) Finish(ctx context.Context, c *client.Client) error {
	return w.run(ctx, c, -1, plan{label: auditLabel, body: func(t *txn) {
		t.scan(w.everything(false))
	}}, manner{})
}

func (w *Workload) everything(reverse bool) client.Scan {
	return client.Scan{From: []byte(w.all[0]), To: []byte(w.all[len(w.all)-1]), Reverse: reverse}
}

// History returns a copy of the history so far.
func (w *Workload) History() isolation.History {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.history) // operations are only appended
}

// Check runs all checks on the history so far.
func (w *Workload) Check() Report {
	r := Check(w.History())
	w.mu.Lock()
	defer w.mu.Unlock()
	r.Findings = append(r.Findings, w.early...)
	return r
}

// update changes the record of a transaction under the lock.
func (w *Workload) update(i int, change func(*isolation.Txn)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(&w.history[i])
}
