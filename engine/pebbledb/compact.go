package pebbledb

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
)

// Compact implements engine.Engine. Up to a twentieth of the value files may remain garbage.
// Pebble rewrites no value file in its first minute, so the call may wait that long.
func (e *Engine) Compact(ctx context.Context) error {
	if e.opts.ReadOnly {
		return engine.ErrReadOnly
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(e.life, cancel)()
	_, err := e.compactDown(ctx, func(_ levels, _ int, t table) bool { return t.tombstones > 0 || t.cut })
	if err == nil {
		err = e.rewriteValueFiles(ctx)
	}
	if err == nil {
		err = e.awaitRelease(ctx)
	}
	if refused := e.refusal(); refused != nil {
		return refused
	}
	return err
}

// compactDown moves the tables that wanted selects down, level by level, so that their tombstones
// meet the deleted rows. It returns the number of its steps.
func (e *Engine) compactDown(ctx context.Context, wanted func(levels, int, table) bool) (steps int, err error) {
	select {
	case e.compacting <- struct{}{}:
		defer func() { <-e.compacting }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	if err := e.flushBeside(ctx); err != nil {
		return 0, err
	}
	if e.room.short() {
		if steps, err = e.dropDeleted(ctx); err != nil {
			return steps, err
		}
	}
	var running int64
	err = e.use(ctx, "count compactions", func() error {
		running = e.db.Metrics().Compact.NumInProgress
		return nil
	})
	if err != nil {
		return steps, err
	}
	ctx, done := e.room.watch(ctx, running)
	defer done()
	ls, err := e.levels(ctx)
	if err != nil {
		return steps, err
	}
	horizon := newestOf(slices.Concat(ls...)) // later writes must not keep this call busy
	for level := range lastLevel {
		for {
			at := slices.IndexFunc(ls[level], func(t table) bool { return t.oldest <= horizon && wanted(ls, level, t) })
			if at < 0 {
				break
			}
			steps++
			if err := e.compactAt(ctx, ls[level][at].lower); err != nil {
				return steps, err
			}
			if ls, err = e.levels(ctx); err != nil {
				return steps, err
			}
		}
	}
	last := slices.DeleteFunc(slices.Clone(ls[lastLevel]), func(t table) bool { return !wanted(ls, lastLevel, t) })
	return steps + len(last), e.rewrite(ctx, last)
}

// compactAt compacts the tables that hold a key into the next level, from level 0 downwards. A
// wider range would take the same tables of level 0, but far more of the others.
func (e *Engine) compactAt(ctx context.Context, key []byte) error {
	return e.use(ctx, "compact", func() error { return e.db.Compact(ctx, key, base.NextKey(key), false) })
}

// rewrite compacts tables of the last level. Pebble does that on request only if something arrives
// from above, so each table is sent a deletion of range keys, of which the engine has none.
func (e *Engine) rewrite(ctx context.Context, tables []table) error {
	for _, t := range tables {
		err := e.use(ctx, "mark a table", func() error {
			defer e.views.retire() // an older snapshot would keep the mark
			return e.db.RangeKeyDelete(t.lower, base.NextKey(t.lower), pebble.NoSync)
		})
		if err != nil {
			return err
		}
	}

	for _, t := range tables {
		if err := e.compactAt(ctx, t.lower); err != nil {
			return err
		}
	}
	return nil
}

// flushBeside writes the memtables as tables. Unlike Flush, it lets writers continue.
func (e *Engine) flushBeside(ctx context.Context) error {
	if e.DurableSeq() == e.last.Load() {
		return nil
	}
	return e.turnMemtable(ctx)
}

// turnMemtable starts a new memtable, and waits until the earlier ones are tables.
func (e *Engine) turnMemtable(ctx context.Context) error {
	if err := e.room.fits(min(e.unflushed.bytes.Load(), e.opts.memtableSize())); err != nil {
		return err
	}
	flushed := e.unflushed.turn()
	var done <-chan struct{}
	err := e.use(ctx, "flush", func() (err error) {
		done, err = e.db.AsyncFlush()
		return err
	})
	if err != nil {
		return err
	}
	select {
	case <-done:
		flushed()
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// levels returns the tables, once pebble has measured all of them.
func (e *Engine) levels(ctx context.Context) (ls levels, err error) {
	err = e.until(ctx, "list the tables", func() (bool, error) {
		infos, err := e.db.SSTables()
		ls = make(levels, len(infos))
		for level := range infos {
			for i := range infos[level] {
				t := tableOf(&infos[level][i])
				if !t.measured {
					return false, nil
				}
				_, t.moved = e.moved.Load(uint64(infos[level][i].FileNum))
				t.lower, t.upper = bytes.Clone(t.lower), bytes.Clone(t.upper)
				ls[level] = append(ls[level], t)
			}
		}
		return true, err
	})
	return ls, err
}

// awaitRemovals waits until pebble has removed the files that it no longer needs.
func (e *Engine) awaitRemovals(ctx context.Context) error {
	return e.until(ctx, "remove files", func() (bool, error) {
		m := e.db.Metrics()
		return m.Table.ObsoleteCount == 0 && m.BlobFiles.ObsoleteCount == 0, nil
	})
}

// use calls f, which may use the database. Its error fails the engine, unless ctx has ended.
func (e *Engine) use(ctx context.Context, what string, f func() error) error {
	e.inUse.RLock()
	defer e.inUse.RUnlock()
	if err := e.refusal(); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	switch err := f(); {
	case err == nil:
		return nil
	case ctx.Err() != nil && errors.Is(err, ctx.Err()):
		return context.Cause(ctx)
	default:
		return e.fail(errors.Wrap(err, what))
	}
}

// until polls a condition of the database.
func (e *Engine) until(ctx context.Context, what string, holds func() (bool, error)) error {
	pause := backoff.Backoff{First: time.Millisecond, Max: 100 * time.Millisecond}
	for {
		var done bool
		err := e.use(ctx, what, func() (err error) {
			done, err = holds()
			return err
		})
		if done || err != nil {
			return err
		}
		_ = env.Real().Sleep(ctx, pause.Next()) // use reports the end of ctx
	}
}
