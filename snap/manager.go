package snap

import (
	"cmp"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
)

// Manager owns a directory of snapshot files: it tracks the files, their handles and
// the work in progress. All methods may be called from any goroutine.
type Manager struct {
	opts    Options
	fs      vfs.FS
	env     Env
	log     *slog.Logger
	metrics *Metrics
	pacers  [works]*env.Pacer
	tasks   sync.WaitGroup // transfers and the goroutines they started

	mu        sync.Mutex
	closed    bool
	limits    Limits
	active    [works]int
	lastID    uint64
	transfers map[uint64]*transfer
	lastFile  uint64              // number of the file made last
	built     map[uint64][]*file  // by region, oldest index first
	received  map[uint64]*file    // by region: the newest
	building  map[uint64]int64    // by region: bytes it is expected to take
	partial   map[uint64]*partial // by region
	garbage   []string            // files that Collect is to remove
	dropped   []*partial          // partial files that Collect is to remove

	setbacks     map[setbackKey]Setback
	intake       meter                    // of all receives together
	receiverRate func(store uint64) int64 // may be nil
}

// Open makes the directory ready: it creates it, keeps the received files that are
// still needed, and removes the other files that an earlier process has left.
func Open(o Options) (*Manager, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	metrics, err := NewMetrics(o.Metrics)
	if err != nil {
		return nil, err
	}
	m := &Manager{
		opts:      o,
		fs:        o.FS,
		env:       o.Env,
		log:       o.Logger,
		metrics:   metrics,
		transfers: map[uint64]*transfer{},
		built:     map[uint64][]*file{},
		received:  map[uint64]*file{},
		building:  map[uint64]int64{},
		partial:   map[uint64]*partial{},
		setbacks:  map[setbackKey]Setback{},
	}
	m.intake.start(o.Env.Now())
	for w := range m.pacers {
		m.pacers[w] = env.NewPacer(o.Env, 0)
	}
	if err := m.SetLimits(o.Config.Limits); err != nil {
		return nil, err
	}
	return m, m.recover()
}

// SetLimits changes the limits. Running work continues at the new rate.
func (m *Manager) SetLimits(l Limits) error {
	if err := l.Validate(); err != nil {
		return err
	}
	m.mu.Lock()
	m.limits = l
	m.mu.Unlock()
	for w, p := range m.pacers {
		p.SetRate(l.of(Work(w)).BytesPerSecond)
	}
	return nil
}

// recover scans the directory after a start.
func (m *Manager) recover() error {
	if err := m.fs.MkdirAll(m.opts.Dir, 0o700); err != nil {
		return errors.Wrapf(err, "create snapshot directory %s", m.opts.Dir)
	}
	if err := m.syncDir(m.fs.PathDir(m.opts.Dir)); err != nil {
		return err
	}
	names, err := m.fs.List(m.opts.Dir)
	if err != nil {
		return errors.Wrapf(err, "list snapshot directory %s", m.opts.Dir)
	}
	slices.Sort(names)
	for _, name := range names {
		id, ok := parseName(name)
		if !ok {
			continue // not ours
		}
		m.lastFile = max(m.lastFile, id.number)
		if id.kind == receivedFile && m.opts.Needed(id.key) {
			if err := m.recoverReceived(name, id); err != nil {
				return err
			}
			continue
		}
		if err := m.fs.Remove(m.path(name)); err != nil {
			return errors.Wrapf(err, "remove leftover snapshot file %s", name)
		}
		m.log.Debug("removed a leftover snapshot file", "file", name)
	}
	return nil
}

// recoverReceived lists a file that an install still needs, even if it is damaged:
// Ingest detects the damage before it changes anything, and its caller handles that.
func (m *Manager) recoverReceived(name string, id fileID) error {
	if other := m.received[id.key.Region]; other != nil {
		// Only a rename that was not yet acknowledged leaves two; both are needed then and equal.
		if err := m.fs.Remove(m.path(other.name)); err != nil {
			return errors.Wrapf(err, "remove leftover snapshot file %s", other.name)
		}
	}
	f := &file{name: name, kind: receivedFile, header: Header{Key: id.key}, made: m.env.Now()}
	if header, manifest, err := m.read(name); err == nil && header.Key == id.key {
		f.header, f.manifest = header, manifest
	} else {
		m.log.Warn("a received snapshot is damaged", "file", name, "err", err)
	}
	m.received[id.key.Region] = f
	return nil
}

// Close ends all work and waits for it. Handles need not be released before; files of
// received snapshots stay, and the next Open keeps or removes them.
func (m *Manager) Close() error {
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		return ErrClosed
	}
	m.closed = true
	m.cancelWhere(ErrClosed, func(*transfer) bool { return true })
	for _, t := range m.transfers {
		if t.session != nil {
			m.leave(t.session, ErrClosed)
		}
	}
	m.mu.Unlock()
	m.tasks.Wait()

	m.mu.Lock()
	for _, p := range m.partial {
		m.forget(p)
	}
	m.mu.Unlock()
	m.sweep()
	return nil
}

// Cancel ends one transfer by its number in the status view and reports whether there was one.
func (m *Manager) Cancel(id uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.cancelWhere(ErrCancelled, func(t *transfer) bool { return t.id == id }) > 0
}

// DropRegion ends all work for a region that this store no longer has and discards its
// files. A file in use stays until its last handle is released.
func (m *Manager) DropRegion(region uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cancelWhere(ErrCancelled, func(t *transfer) bool { return t.key.Region == region })
	for _, f := range slices.Clone(m.built[region]) {
		m.discard(f)
	}
	if f := m.received[region]; f != nil {
		m.discard(f)
	}
	m.forget(m.partial[region])
}

// forget takes a partial file off the list. REQUIRES: m.mu.
func (m *Manager) forget(p *partial) {
	if p != nil && m.partial[p.manifest.Region] == p {
		delete(m.partial, p.manifest.Region)
		m.dropped = append(m.dropped, p)
	}
}

// cancelWhere cancels transfers and counts them. REQUIRES: m.mu.
func (m *Manager) cancelWhere(cause error, chosen func(*transfer) bool) (n int) {
	for _, t := range m.transfers {
		if chosen(t) {
			t.cancel(cause)
			n++
		}
	}
	return n
}

// Collect removes unneeded files: expired built files, partial files whose sender has
// not reconnected, and discarded files. Call it every few seconds: releasing a file
// does not delete it.
func (m *Manager) Collect() {
	m.mu.Lock()
	now := m.env.Now()
	m.collectBuilt(now)
	m.recentSetbacks(now)
	for _, p := range m.partial {
		if p.session == nil && now.Sub(p.touched) >= m.opts.Config.KeepPartial {
			m.forget(p)
		}
	}
	m.mu.Unlock()
	m.sweep()
}

// sweep removes the discarded files. If that fails, the next start removes them.
func (m *Manager) sweep() {
	m.mu.Lock()
	garbage, dropped := m.garbage, m.dropped
	m.garbage, m.dropped = nil, nil
	m.mu.Unlock()
	for _, p := range dropped {
		garbage = append(garbage, p.close())
	}
	for _, name := range garbage {
		m.remove(name)
	}
}

func (m *Manager) remove(name string) {
	if err := m.fs.Remove(m.path(name)); err != nil && !errors.Is(err, os.ErrNotExist) {
		m.log.Warn("cannot remove a snapshot file", "file", name, "err", err)
	}
}

// collectBuilt removes unused built files that are too old, and the oldest ones above
// KeepBuiltBytes.
// REQUIRES: m.mu.
func (m *Manager) collectBuilt(now time.Time) {
	var idle []*file
	var bytes int64
	for _, files := range m.built {
		for _, f := range files {
			if f.users == 0 {
				idle = append(idle, f)
				bytes += f.manifest.Bytes
			}
		}
	}
	slices.SortFunc(idle, func(a, b *file) int {
		return cmp.Or(a.idleSince.Compare(b.idleSince), cmp.Compare(a.name, b.name))
	})
	for _, f := range idle {
		if now.Sub(f.idleSince) < m.opts.Config.KeepBuilt && bytes <= m.opts.Config.KeepBuiltBytes {
			return
		}
		bytes -= f.manifest.Bytes
		m.discard(f)
	}
}

// start runs f as a task that Close waits for, unless the manager is closed.
func (m *Manager) start(f func()) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return ErrClosed
	}
	m.tasks.Add(1)
	m.env.Go(func() {
		defer m.tasks.Done()
		f()
	})
	return nil
}

// space checks that the disk has room for need bytes in addition to the running work of
// other regions.
func (m *Manager) space(region uint64, need int64) error {
	m.mu.Lock()
	for _, bytes := range m.building {
		need += bytes
	}
	for other, p := range m.partial {
		if other != region {
			need += p.left.Load()
		}
	}
	m.mu.Unlock()
	if err := m.opts.Space(need); err != nil {
		return &NoSpace{Need: need, Err: err}
	}
	return nil
}

func (m *Manager) path(name string) string { return m.fs.PathJoin(m.opts.Dir, name) }

func (m *Manager) syncDir(dir string) error {
	d, err := m.fs.OpenDir(dir)
	if err != nil {
		return errors.Wrapf(err, "open directory %s", dir)
	}
	err = d.Sync()
	if closeErr := d.Close(); err == nil {
		err = closeErr
	}
	return errors.Wrapf(err, "sync directory %s", dir)
}

// read verifies a file and returns its header and manifest.
func (m *Manager) read(name string) (Header, Manifest, error) {
	r, closeFile, err := m.openReader(name)
	if err != nil {
		return Header{}, Manifest{}, err
	}
	defer closeFile()
	manifest, err := r.finish()
	return r.header, manifest, err
}

// openReader opens a file to be read from its beginning.
func (m *Manager) openReader(name string) (r *reader, closeFile func(), err error) {
	f, err := m.fs.Open(m.path(name), vfs.SequentialReadsOption)
	if err != nil {
		return nil, nil, errors.Wrapf(err, "open snapshot %s", name)
	}
	closeFile = func() { _ = f.Close() } // read only
	info, err := f.Stat()
	if err != nil {
		closeFile()
		return nil, nil, errors.Wrapf(err, "stat snapshot %s", name)
	}
	if r, err = newReader(f, name, info.Size()); err != nil {
		closeFile()
		return nil, nil, err
	}
	return r, closeFile, nil
}

// verify reads a whole file and checks it against its manifest, unless stop is closed
// first. It reports progress to t, which may be nil.
func (m *Manager) verify(name string, want Manifest, stop <-chan struct{}, t *transfer) (*reader, error) {
	r, closeFile, err := m.openReader(name)
	if err != nil {
		return nil, err
	}
	defer closeFile()
	stopped := func() bool {
		select {
		case <-stop:
			return true
		default:
			return false
		}
	}
	for looked := int64(0); r.nextSection(); {
		for more := true; more; more = r.nextRow() {
			if r.offset == looked {
				continue // in the same frame
			}
			if stopped() {
				return nil, ErrCancelled
			}
			t.verified(r.offset - looked)
			looked = r.offset
		}
	}
	if r.err != nil {
		return nil, r.err
	}
	if !r.manifest.Equal(want) {
		return nil, &Mismatch{Key: want.Key, What: "file " + name + " is intact, but does not match the manifest"}
	}
	return r, nil
}
