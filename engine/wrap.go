package engine

import "context"

// Hooks run in the goroutine that changes the engine, so several may run at once. Any may be nil.
// Their arguments are valid only during the call.
type Hooks struct {
	// BeforeWrite runs before any reader can see the batch. It returns the batch to write.
	BeforeWrite func(*Batch) *Batch

	// AfterWrite runs when that batch is visible. It does not run if the write has failed.
	AfterWrite func(*Batch)

	// AfterFailedWrite runs instead of AfterWrite if the write has failed.
	AfterFailedWrite func(*Batch)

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

// Wrap returns e with hooks that run before and after each change of its rows. The lock table, the
// expiry times of raw keys and the change feed all follow the engine this way.
func Wrap(e Engine, hooks Hooks) Engine { return &hooked{Engine: e, hooks: hooks} }

// hooked overrides every method of Engine that changes rows.
type hooked struct {
	Engine
	hooks Hooks
}

func (h *hooked) Write(b *Batch) (uint64, error) {
	if h.hooks.BeforeWrite != nil {
		b = h.hooks.BeforeWrite(b)
	}
	seq, err := h.Engine.Write(b)
	if err == nil && h.hooks.AfterWrite != nil {
		h.hooks.AfterWrite(b)
	}
	if err != nil && h.hooks.AfterFailedWrite != nil {
		h.hooks.AfterFailedWrite(b)
	}
	return seq, err
}

func (h *hooked) DeleteRange(cf CF, from, to []byte) (uint64, error) {
	h.beforeRange(cf, from, to)
	seq, err := h.Engine.DeleteRange(cf, from, to)
	return seq, h.afterRange(cf, from, to, err)
}

func (h *hooked) DiscardRange(cf CF, from, to []byte) error {
	h.beforeRange(cf, from, to)
	err := h.Engine.DiscardRange(cf, from, to)
	return h.afterRange(cf, from, to, err)
}

func (h *hooked) IngestRange(ctx context.Context, cf CF, from, to []byte,
	next func() (key, value []byte, err error),
) (uint64, error) {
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
	seq, err := h.Engine.IngestRange(ctx, cf, from, to, rows)
	if h.hooks.AfterIngest != nil {
		h.hooks.AfterIngest(cf, from, to)
	}
	return seq, h.afterRange(cf, from, to, err)
}

func (h *hooked) beforeRange(cf CF, from, to []byte) {
	if h.hooks.BeforeRange != nil {
		h.hooks.BeforeRange(cf, from, to)
	}
}

func (h *hooked) afterRange(cf CF, from, to []byte, err error) error {
	if h.hooks.AfterRange != nil {
		return h.hooks.AfterRange(cf, from, to, err)
	}
	return err
}
