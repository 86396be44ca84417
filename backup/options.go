package backup

import (
	"context"
	"fmt"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/kv/bulk"
)

// DefaultParallel is the number of files that are in progress at once, unless Options say otherwise.
const DefaultParallel = 4

// Options are what Create, Verify and Restore have in common. The zero value selects the defaults.
type Options struct {
	// Parallel is the number of files in progress at once. Each needs up to 40 MiB of memory, besides
	// garbage, which runtime/debug.SetMemoryLimit can limit.
	Parallel int

	// Rate limits the bytes of keys and values per second, or those of the files for Verify. 0 means
	// no limit.
	Rate int64

	// StateDir is the directory of the journals, which contain some keys. The default is
	// $XDG_STATE_HOME/flotilla, or ~/.local/state/flotilla. Verify has no journal. The restore of
	// a chain also sorts the changed keys and values there, in encrypted temporary files.
	StateDir string

	// Progress receives frequent reports, one at a time. It may be nil.
	Progress func(Progress)

	// Notify receives remarks for the user, such as that an earlier run is continued. It may be nil.
	Notify func(string)
}

// Progress is the state of one step of a job.
type Progress struct {
	// Step is "copying", "copying changes", "verifying", "reading layers", "comparing",
	// "creating keyspaces", "splitting", "loading", "checking" or "restarting histories".
	Step string

	Keys, Bytes uint64
	TotalBytes  uint64 // an estimate while copying; 0 if unknown
}

func (o Options) parallel() int {
	if o.Parallel <= 0 {
		return DefaultParallel
	}
	return o.Parallel
}

func (o Options) notef(format string, args ...any) {
	if o.Notify != nil {
		o.Notify(fmt.Sprintf(format, args...))
	}
}

// each calls do for the numbers below n, several at a time. The first error ends all calls.
func (o Options) each(ctx context.Context, n int, do func(ctx context.Context, i int) error) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(o.parallel())
	for i := 0; i < n && running.Err() == nil; i++ {
		group.Go(func() error { return do(running, i) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// meter reports and paces one step. It is safe for concurrent use.
type meter struct {
	limiter *bulk.Limiter
	report  func(Progress)

	mu    sync.Mutex
	state Progress
}

func (o Options) meter(initial Progress) *meter {
	m := &meter{limiter: bulk.NewLimiter(o.Rate), report: o.Progress}
	m.update(func(p *Progress) { *p = initial })
	return m
}

func (m *meter) update(change func(*Progress)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if change(&m.state); m.report != nil {
		m.report(m.state)
	}
}

// add counts work without pacing it.
func (m *meter) add(keys, bytes uint64) {
	m.update(func(p *Progress) { p.Keys, p.Bytes = p.Keys+keys, p.Bytes+bytes })
}

// pace counts work, and waits until it is within the rate.
func (m *meter) pace(ctx context.Context, keys, bytes uint64) error {
	m.add(keys, bytes)
	return m.limiter.Wait(ctx, int(bytes))
}

// tally collects the rows of one goroutine, so that it need not call the meter for each.
type tally struct {
	meter       *meter
	keys, bytes uint64
}

func (t *tally) count(ctx context.Context, row bulk.Row) error {
	if t.keys, t.bytes = t.keys+1, t.bytes+uint64(row.Size()); t.bytes < 32<<10 {
		return nil
	}
	return t.flush(ctx)
}

func (t *tally) flush(ctx context.Context) error {
	keys, bytes := t.keys, t.bytes
	t.keys, t.bytes = 0, 0
	return t.meter.pace(ctx, keys, bytes)
}
