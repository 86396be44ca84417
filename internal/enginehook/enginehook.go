// Package enginehook wraps an engine with hooks that run before and after each change of its rows.
// The lock table, the expiry times of raw keys and the change feed all follow the engine this way.
//
// A wrapper that only embeds an engine hides its optional interfaces, and callers silently take a
// slower path. Wrap forwards them, and a test fails if package engine declares one that it omits.
//
// Package engine uses Wrap too, so this package cannot import it, and takes its types as parameters.
// Batch is always *engine.Batch and CF is always engine.CF. The compiler infers the others.
package enginehook

import (
	"context"
	"errors"
)

// Hooks run in the goroutine that changes the engine, so several may run at once. Any may be nil.
// Their arguments are valid only during the call.
type Hooks[Batch, CF any] struct {
	// BeforeWrite runs before any reader can see the batch. It returns the batch to write.
	BeforeWrite func(Batch) Batch

	// AfterWrite runs when that batch is visible. It does not run if the write has failed.
	AfterWrite func(Batch)

	// AfterFailedWrite runs instead of AfterWrite if the write has failed.
	AfterFailedWrite func(Batch)

	// BeforeRange runs before the rows in [from, to) are deleted, discarded or replaced by an
	// ingestion. An empty to is the end of the family.
	BeforeRange func(cf CF, from, to []byte)

	// AfterRange runs after such a change, even a failed one, which may have had some effect. It
	// receives the engine's error, and returns the error for the caller.
	AfterRange func(cf CF, from, to []byte, err error) error

	// BeforeIngestRow runs for each row of an ingestion, before the engine receives it.
	BeforeIngestRow func(cf CF, key []byte)

	// AfterIngest runs after an ingestion, even a failed one, and before AfterRange.
	AfterIngest func(cf CF, from, to []byte)
}

// Engine is engine.Engine.
type Engine[Batch, CF, Snapshot, Limits, Stats any] interface {
	writer[Batch, CF]
	unhooked[Snapshot, Limits, Stats]
}

// writer has the methods of engine.Engine that change rows.
type writer[Batch, CF any] interface {
	Write(Batch) (seq uint64, err error)
	DeleteRange(cf CF, from, to []byte) (seq uint64, err error)
}

// unhooked has the other methods of engine.Engine.
type unhooked[Snapshot, Limits, Stats any] interface {
	Snapshot() Snapshot
	LastSeq() uint64
	DurableSeq() uint64
	Flush(context.Context) error
	Limits() Limits
	Stats() Stats
	Debt() float64
	Close() error
}

// The optional interfaces of an engine.
type (
	compactor interface {
		Compact(context.Context) error
	}
	ingester[CF any] interface {
		IngestRange(ctx context.Context, cf CF, from, to []byte, next nextRow) (seq uint64, err error)
	}
	discarder[CF any] interface {
		DiscardRange(cf CF, from, to []byte) error
	}
)

type nextRow = func() (key, value []byte, err error)

// Wrap returns e with hooks. The result is an engine.RangeIngester or an engine.RangeDiscarder only
// if e is one. It is always an engine.Compactor, which may return errors.ErrUnsupported.
func Wrap[Batch, CF, Snapshot, Limits, Stats any](
	e Engine[Batch, CF, Snapshot, Limits, Stats], hooks Hooks[Batch, CF],
) Engine[Batch, CF, Snapshot, Limits, Stats] {
	h := &hooked[Batch, CF]{engine: e, hooks: hooks}

	// Callers find an optional interface by a type assertion, so each combination needs a type.
	type common struct {
		unhooked[Snapshot, Limits, Stats]
		writer[Batch, CF]
		compactor
	}
	c := common{e, h, h}
	_, ingests := e.(ingester[CF])
	_, discards := e.(discarder[CF])

	switch {
	case ingests && discards:
		return &struct {
			common
			ingester[CF]
			discarder[CF]
		}{c, h, h}
	case ingests:
		return &struct {
			common
			ingester[CF]
		}{c, h}
	case discards:
		return &struct {
			common
			discarder[CF]
		}{c, h}
	}
	return &c
}

// hooked implements writer and all optional interfaces. Wrap exposes those that the engine has.
type hooked[Batch, CF any] struct {
	engine writer[Batch, CF]
	hooks  Hooks[Batch, CF]
}

func (h *hooked[Batch, CF]) Write(b Batch) (uint64, error) {
	if h.hooks.BeforeWrite != nil {
		b = h.hooks.BeforeWrite(b)
	}
	seq, err := h.engine.Write(b)
	if err == nil && h.hooks.AfterWrite != nil {
		h.hooks.AfterWrite(b)
	}
	if err != nil && h.hooks.AfterFailedWrite != nil {
		h.hooks.AfterFailedWrite(b)
	}
	return seq, err
}

func (h *hooked[Batch, CF]) DeleteRange(cf CF, from, to []byte) (uint64, error) {
	h.beforeRange(cf, from, to)
	seq, err := h.engine.DeleteRange(cf, from, to)
	return seq, h.afterRange(cf, from, to, err)
}

func (h *hooked[Batch, CF]) DiscardRange(cf CF, from, to []byte) error {
	h.beforeRange(cf, from, to)
	err := h.engine.(discarder[CF]).DiscardRange(cf, from, to)
	return h.afterRange(cf, from, to, err)
}

func (h *hooked[Batch, CF]) IngestRange(ctx context.Context, cf CF, from, to []byte, next nextRow) (uint64, error) {
	rows := next
	if h.hooks.BeforeIngestRow != nil {
		rows = func() (key, value []byte, err error) {
			key, value, err = next()
			if err == nil {
				h.hooks.BeforeIngestRow(cf, key)
			}
			return key, value, err
		}
	}

	h.beforeRange(cf, from, to)
	seq, err := h.engine.(ingester[CF]).IngestRange(ctx, cf, from, to, rows)
	if h.hooks.AfterIngest != nil {
		h.hooks.AfterIngest(cf, from, to)
	}
	return seq, h.afterRange(cf, from, to, err)
}

// Compact changes no rows, so it has no hook.
func (h *hooked[Batch, CF]) Compact(ctx context.Context) error {
	if c, ok := h.engine.(compactor); ok {
		return c.Compact(ctx)
	}
	return errors.ErrUnsupported
}

func (h *hooked[Batch, CF]) beforeRange(cf CF, from, to []byte) {
	if h.hooks.BeforeRange != nil {
		h.hooks.BeforeRange(cf, from, to)
	}
}

func (h *hooked[Batch, CF]) afterRange(cf CF, from, to []byte, err error) error {
	if h.hooks.AfterRange != nil {
		return h.hooks.AfterRange(cf, from, to, err)
	}
	return err
}
