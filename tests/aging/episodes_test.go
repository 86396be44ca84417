package aging

import (
	"context"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
)

// mostBytes bounds the live data of an engine. Its tree then has four levels.
const mostBytes = 48 * memtableBytes

// episode does one thing to the engine, and then compares all rows.
func (l *life) episode() {
	if l.bytes > mostBytes {
		l.dropArea()
	}
	burst := func() { l.burst(l.someArea(), l.someSizes(), l.rng.IntN(6*memtableBytes)) }
	thin := func() { l.thin(l.someArea(), []int{10, 50, 95}[l.rng.IntN(3)]) }
	episodes := []func(){
		burst, burst, burst, burst, burst, burst, thin, thin, l.deleteRange, l.dropArea,
		func() { l.trickle(l.someArea(), time.Duration(l.rng.IntN(3000))*time.Millisecond) },
		func() { pause(l.ctx, time.Duration(l.rng.IntN(9000))*time.Millisecond) },
		l.hold, l.rare,
	}
	episodes[l.rng.IntN(len(episodes))]()
	l.readAll()
}

func (l *life) rare() {
	episodes := []func(){l.restart, l.restart, l.flush, l.compact, l.compact, l.deleteDuringLoad, l.empty}
	episodes[l.rng.IntN(len(episodes))]()
}

// burst puts about so many bytes at full speed.
func (l *life) burst(a *area, size sizes, bytes int) {
	var b engine.Batch
	for bytes > 0 && l.ctx.Err() == nil {
		for b.Bytes() < 16<<10 && b.Len() < 100 {
			l.putSome(&b, a, size)
		}
		bytes -= b.Bytes()
		l.write(&b, a)
	}
}

// trickle puts a few rows a second. They keep the brake on, so compactions take long.
func (l *life) trickle(a *area, d time.Duration) {
	const gap = 50 * time.Millisecond
	var b engine.Batch
	for ; d > 0 && pause(l.ctx, gap); d -= gap {
		l.putSome(&b, a, func() int { return 10 })
		l.write(&b, a)
	}
}

// thin deletes so many percent of an area's rows, one by one.
func (l *life) thin(a *area, percent int) {
	var b engine.Batch
	for _, r := range l.model.between(a.cf, a.prefix, a.end(), l.model.Len()) {
		if l.rng.IntN(100) < percent {
			b.Delete(r.cf, []byte(r.key))
			l.forget(r)
		}
		if b.Len() == 200 {
			l.write(&b, a)
		}
	}
	l.write(&b, a)
}

func (l *life) deleteBetween(cf engine.CF, from, to string) {
	_, err := l.engine.DeleteRange(cf, []byte(from), []byte(to))
	require.NoError(l.t, err)
	for _, r := range l.model.between(cf, from, to, l.model.Len()) {
		l.forget(r)
	}
}

func (l *life) deleteRange() {
	a := l.someArea()
	from, to := l.someKey(a), l.someKey(a)
	l.deleteBetween(a.cf, min(from, to), max(from, to))
}

// dropArea deletes an area, as when a replica is removed. Now and then it is used again.
func (l *life) dropArea() {
	a := l.someArea()
	l.deleteBetween(a.cf, a.prefix, a.end())
	if l.rng.IntN(4) > 0 {
		l.areas = slices.DeleteFunc(l.areas, func(other *area) bool { return other == a })
	}
}

// empty deletes everything, and has the tombstones compacted away.
func (l *life) empty() {
	for _, cf := range engine.CFs {
		l.deleteBetween(cf, "", "")
	}
	l.areas = nil
	l.compact()
}

// deleteDuringLoad loads new keys until a compaction of level 0 is due, deletes many of them while
// it runs, and loads some more tables. Then it keeps that compaction slow until those tables are
// old enough for Badger to merge them among themselves.
func (l *life) deleteDuringLoad() {
	a := l.newArea()
	a.keys, a.next = 1<<20, 0
	l.burst(a, l.short, 10*memtableBytes/4)
	l.trickle(a, time.Second)
	l.thin(a, 10)
	l.burst(a, l.short, memtableBytes)
	l.trickle(a, 14*time.Second)
	pause(l.ctx, time.Second)
}

// hold takes a snapshot, or compares the one that it has taken with the model of that time.
func (l *life) hold() {
	if l.held == nil {
		l.held, l.heldModel = l.engine.Snapshot(), model{l.model.Clone()}
		return
	}
	require.NoError(l.t, l.heldModel.compareAll(l.held, l.rng.IntN(2) == 0), "an old snapshot")
	l.held.Close()
	l.held = nil
}

func (l *life) restart() {
	if l.held != nil {
		l.hold()
	}
	l.stop()
	l.start()
	l.totals.restarts.Add(1)
}

func (l *life) flush() { require.NoError(l.t, l.engine.Flush(context.Background())) }

func (l *life) compact() {
	if err := l.engine.Compact(l.ctx); l.ctx.Err() == nil {
		require.NoError(l.t, err)
	}
}
