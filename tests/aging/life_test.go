package aging

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
)

// memtableBytes is the least that both engines take. Their tables shrink with it.
const memtableBytes = 1 << 20

// area is a range of keys with a common prefix.
type area struct {
	cf     engine.CF
	prefix string
	keys   int
	next   int // 0, or the next of its ascending keys
}

func (a *area) end() string { return a.prefix + "\xff" }

// life is one engine from its creation to its end, and its model.
type life struct {
	t      *testing.T
	ctx    context.Context // ends the episodes early
	rng    *rand.Rand
	dir    string
	open   opener
	totals *totals

	engine   engine.Engine
	stopPoll func()
	model    model
	puts     uint64
	bytes    int // of the live rows
	areas    []*area
	made     int // areas so far

	// asStore adds a row of the local family to each batch, as a store does. It makes all tables
	// overlap, which hides some faults.
	asStore bool
	deleted []row // some of the latest deletions

	held      engine.Snapshot // nil, or a view that stays open for some episodes
	heldModel model
}

// start opens the engine, and asks for its debt as a store does, which works the brake.
func (l *life) start() {
	e, err := l.open(l.dir, func(err error) { l.t.Errorf("the engine has failed: %v", err) })
	require.NoError(l.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var poller sync.WaitGroup
	poller.Go(func() {
		for pause(ctx, 100*time.Millisecond) {
			e.Debt()
		}
	})
	l.engine, l.stopPoll = e, func() { cancel(); poller.Wait() }
}

func (l *life) stop() {
	if l.engine == nil {
		return
	}
	e := l.engine
	l.engine = nil
	l.stopPoll()
	if l.held != nil {
		l.held.Close()
		l.held = nil
	}
	l.totals.compactions.Add(e.Stats().Compactions)
	require.NoError(l.t, e.Close())
}

// pause lets time pass, and reports whether ctx is still alive.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// newArea returns an area that no earlier row was in.
func (l *life) newArea() *area {
	l.made++
	a := &area{
		cf:     engine.CFs[l.rng.IntN(len(engine.CFs)-1)],
		prefix: fmt.Sprintf("%c%04d/", 'a'+l.rng.IntN(26), l.made),
		keys:   []int{300, 5000, 1 << 20}[l.rng.IntN(3)],
		next:   l.rng.IntN(2),
	}
	l.areas = append(l.areas, a)
	return a
}

func (l *life) someArea() *area {
	if len(l.areas) == 0 || l.rng.IntN(4) == 0 {
		return l.newArea()
	}
	return l.areas[l.rng.IntN(len(l.areas))]
}

func (l *life) someKey(a *area) string {
	return fmt.Sprintf("%s%07d", a.prefix, l.rng.IntN(max(a.keys, a.next)))
}

// sizes draws the lengths of values.
type sizes func() int

func (l *life) short() int { return 600 + l.rng.IntN(400) }

func (l *life) someSizes() sizes {
	return []sizes{
		l.short,
		func() int { return l.rng.IntN(200) },
		func() int { return l.rng.IntN(3000) }, // values of 1 KiB or more are separated
		func() int { return 1000 + l.rng.IntN(16000) },
	}[l.rng.IntN(4)]
}

func (l *life) put(b *engine.Batch, cf engine.CF, key string, size int) {
	l.puts++
	r := row{cf: cf, key: key, put: l.puts, size: size}
	old, _ := l.model.ReplaceOrInsert(r)
	l.bytes += len(key) + size - len(old.key) - old.size
	b.Put(cf, []byte(key), r.value())
}

func (l *life) putSome(b *engine.Batch, a *area, size sizes) {
	key := l.someKey(a)
	if a.next > 0 {
		key = fmt.Sprintf("%s%07d", a.prefix, a.next)
		a.next++
	}
	l.put(b, a.cf, key, size())
}

// forget deletes a row from the model.
func (l *life) forget(r row) {
	l.model.Delete(r)
	l.bytes -= len(r.key) + r.size
	if len(l.deleted) < 1000 {
		l.deleted = append(l.deleted, r)
	} else {
		l.deleted[l.rng.IntN(len(l.deleted))] = r
	}
}

// write writes a batch, and reads a few keys.
func (l *life) write(b *engine.Batch, a *area) {
	if l.asStore {
		l.put(b, engine.Local, "applied", 8)
	}
	_, err := l.engine.Write(b)
	require.NoError(l.t, err)
	b.Reset()
	l.read(a)
}

// read compares a few keys and a short range of an area with the model.
func (l *life) read(a *area) {
	view := l.engine.Snapshot()
	defer view.Close()
	key := l.someKey(a)
	require.NoError(l.t, l.model.compareRow(view, a.cf, key))
	if len(l.deleted) > 0 {
		r := l.deleted[l.rng.IntN(len(l.deleted))]
		require.NoError(l.t, l.model.compareRow(view, r.cf, r.key))
	}
	if rows := l.model.between(a.cf, key, "", 10); len(rows) == 10 && l.rng.IntN(8) == 0 {
		require.NoError(l.t, l.model.compareRange(view, a.cf, key, rows[9].key, l.rng.IntN(2) == 0))
	}
	l.totals.reads.Add(1)
}

func (l *life) readAll() {
	view := l.engine.Snapshot()
	defer view.Close()
	require.NoError(l.t, l.model.compareAll(view, l.rng.IntN(2) == 0))
}
