package etcdstore

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/security/redact"
)

const (
	// maxWriteBytes limits what one write reads, and what it changes, with the previous values that its
	// entry keeps.
	maxWriteBytes = 32 << 20

	// MaxValue lets a value and its revisions fit a row of the stores. The journal would take a larger
	// one, because it divides its entries, but no fold could then get past that entry.
	MaxValue = 6<<20 - 1<<10

	// serializableWait is how long a serializable read waits for a confirmation.
	serializableWait = 250 * time.Millisecond
)

type holdKey struct{}

// WithHold returns a context whose calls tell hold how many bytes they have read so far. An error of
// hold ends the call without effect. Only that of a read may block. One call never runs it
// concurrently, or after its return.
func WithHold(ctx context.Context, hold func(total int) error) context.Context {
	return context.WithValue(ctx, holdKey{}, hold)
}

func holdOf(ctx context.Context) func(total int) error {
	hold, _ := ctx.Value(holdKey{}).(func(int) error)
	return hold
}

// WithLimit is WithHold for calls that fail with tooLarge once they have read more than limit.
func WithLimit(ctx context.Context, limit int, tooLarge error) context.Context {
	return WithHold(ctx, func(total int) error {
		if total > limit {
			return tooLarge
		}
		return nil
	})
}

// evaluation gives one request access to the rows.
//
// Its methods return no errors, because etcd's evaluator takes an error for a false comparison. They
// call check instead, which unwinds the stack up to run.
type evaluation struct {
	store     *Store
	ctx       context.Context
	hold      func(total int) error // may be nil
	readLimit int                   // see withReadLimit

	selections selections
	blocks     blocks
	compared   comparedKeys
	named      [][]byte // the single rows of a write, if they are few

	// fetched has the values that some rows had in a committed state.
	fetched struct {
		values  map[string][]byte
		ranges  []fetchedRange
		size    int
		history client.Timestamp
		index   int64
	}

	// These fields belong to one call of run.
	state         *state
	batch         *batch // nil for a read
	began         int64  // the revision before the request
	committed     int64  // the index up to which the state's entries have committed
	read, written int
}

func (s *Store) newEvaluation(ctx context.Context) *evaluation {
	return &evaluation{store: s, ctx: ctx, hold: holdOf(ctx), readLimit: readLimitOf(ctx)}
}

// serveRead evaluates a request on a confirmed state. It fetches the named rows meanwhile. A
// serializable request settles for the last state if the confirmation fails or takes long.
func serveRead[R any](
	ctx context.Context, s *Store, named namedRows, serializable bool, evaluate func(*evaluation) (R, error),
) (R, error) {
	return serve(ctx, s, evaluate, func(e *evaluation, evaluate func(*evaluation) error) error {
		latest := s.confirm()
		named.ranges = nil // a read delays nobody with them
		if err := e.prefetch(named); err != nil {
			return err
		}

		st, err := s.awaitState(ctx, latest, serializable)
		if err != nil {
			return err
		}
		return e.run(st, nil, evaluate)
	})
}

func (s *Store) awaitState(ctx context.Context, latest confirmation, serializable bool) (*state, error) {
	if serializable && latest.state == nil {
		if s.Head().Err == nil {
			brief, cancel := context.WithTimeout(ctx, serializableWait)
			defer cancel()
			_, _ = latest.wait(brief)
		}
		if st := s.current.Load(); st != nil {
			return st, nil
		}
	}
	return latest.wait(ctx)
}

// serveWrite fetches the named rows, so that the writer need not wait for them, and then lets it
// evaluate the request.
func serveWrite[R any](ctx context.Context, s *Store, named namedRows, evaluate func(*evaluation) (R, error)) (R, error) {
	return serveWriteWith(ctx, s, ordinary, named, evaluate)
}

func serveWriteWith[R any](
	ctx context.Context, s *Store, p priority, named namedRows, evaluate func(*evaluation) (R, error),
) (R, error) {
	return serve(ctx, s, evaluate, func(e *evaluation, evaluate func(*evaluation) error) error {
		if err := e.prefetch(named); err != nil {
			return err
		}
		if len(named.single) <= firstFetchRows {
			e.named = named.single
			return s.submit(e, p, evaluate)
		}

		// The fetched rows are dropped if the base passes them, which takes two seconds while others
		// write. The evaluation would then read one row at a time.
		return s.submit(e, p, func(e *evaluation) error {
			e.fetchInGroups(named.single)
			return evaluate(e)
		})
	})
}

// serve makes an attempt, and another one on a new state if garbage collection has passed the base.
func serve[R any](
	ctx context.Context, s *Store, evaluate func(*evaluation) (R, error),
	attempt func(*evaluation, func(*evaluation) error) error,
) (none R, _ error) {
	var response R
	keep := func(e *evaluation) (err error) {
		response, err = evaluate(e)
		if err == nil && e.readLimit > 0 && e.read > e.readLimit {
			return overLimit(e.read)
		}
		return err
	}

	err := attempt(s.newEvaluation(ctx), keep)
	if errors.Is(err, client.ErrTooOld) && !client.IsOutcomeUnknown(err) {
		s.mustReload.Store(true)
		if _, err = s.Sync(ctx); err == nil {
			err = attempt(s.newEvaluation(ctx), keep)
		}
	}

	if err != nil {
		return none, err
	}
	return response, nil
}

// aborted is the value with which check panics.
type aborted struct{ err error }

// check ends the evaluation unless err is nil.
func check(err error) {
	if err != nil {
		panic(aborted{err})
	}
}

// run evaluates the request on a state. It also survives a panic of etcd's evaluator, which some
// requests cause although they pass etcd's checks.
func (e *evaluation) run(st *state, b *batch, evaluate func(*evaluation) error) (err error) {
	e.state, e.batch, e.began, e.read, e.written = st, b, st.revision, 0, 0
	defer func() {
		e.state, e.batch = nil, nil
		switch p := recover().(type) {
		case nil:
		case aborted:
			err = p.err
		default:
			e.store.reportPanic(p)
			err = errPanicked
		}
	}()

	// The entries before a batch may be in flight.
	known := st.index
	e.committed = known
	if b != nil {
		e.committed, known = b.pending[0].from.index, b.entry.from.index
	}

	// A row that has changed since it was fetched is in the tail, unless the base has moved further.
	if f := &e.fetched; f.history != st.base.history.id || f.index < st.base.folded.index || f.index > known {
		f.values, f.ranges, f.size = nil, nil, 0
		f.history, f.index = st.base.history.id, e.committed
	}
	return asStatus(evaluate(e))
}

// reportPanic logs an error, because the panic may come from a bug of ours. It limits the rate,
// because any client that may write can make etcd's evaluator panic.
func (s *Store) reportPanic(value any) {
	s.totals.panics.Add(1)

	s.panicLog.Do(func() {
		// The runtime's messages have only types and numbers. Any other may quote a key or a value.
		if _, safe := value.(runtime.Error); !safe {
			value = redact.Value(fmt.Sprint(value))
		}
		s.log.Error("an etcd request panicked: "+
			"report this as a bug, unless it was a transaction that changed a key twice",
			"panic", value, "stack", string(debug.Stack()))
	})
}

// fetch reads those of the rows that are not in memory.
func (e *evaluation) fetch(rows [][]byte) {
	var missing [][]byte
	for _, row := range rows {
		if _, known := e.known(row); known {
			continue
		}

		if value, cached := e.state.cache.get(e.state.base, row); cached {
			e.keep(row, value)
		} else {
			missing = append(missing, row)
		}
	}
	if len(missing) == 0 {
		return
	}

	own := len(missing)
	if e.batch != nil {
		missing = append(missing, e.batch.laterMisses()...)
	}

	var values [][]byte
	check(e.readStore(missing[0], func() (err error) {
		values, err = e.state.getBase(e.ctx, e.store.kv, missing)
		return err
	}))

	for i, row := range missing {
		e.state.cache.add(e.committed, row, values[i]) // the tail has no change of the row
		if i < own {
			e.keep(row, values[i])
		}
	}
}

// keep holds a row's value until the request ends.
func (e *evaluation) keep(row, value []byte) {
	if e.fetched.values == nil {
		e.fetched.values = make(map[string][]byte)
	}

	e.fetched.values[string(row)] = value
	e.fetched.size += len(value)
	e.account(0)
}

func (e *evaluation) known(row []byte) (value []byte, known bool) {
	if value, known = e.state.changed(row); !known {
		value, known = e.fetched.values[string(row)]
	}
	if known || len(e.fetched.ranges) == 0 {
		return value, known
	}

	only := rowRange{row, base.NextKey(row)}
	f := e.fetchedRange(only)
	if f == nil {
		return nil, false
	}
	if rows := f.within(only); len(rows) > 0 {
		value = rows[0].Value
	}
	return value, true
}

// get returns the value of a row, or nil.
func (e *evaluation) get(row []byte) []byte {
	value, known := e.known(row)
	if !known {
		e.fetch([][]byte{row})
		value = e.fetched.values[string(row)]
	}
	return value
}

// account records that the response may need more memory.
func (e *evaluation) account(bytes int) {
	e.read += bytes
	if e.batch != nil && e.read > maxWriteBytes {
		check(errWriteTooLarge)
	}
	if e.hold != nil {
		check(e.hold(max(e.read, e.fetched.size)))
	}
}

// set changes a row. The first change of a key gives the request the next revision.
func (e *evaluation) set(row, value, previous []byte) {
	c := &change{row: row, value: value, previous: previous, index: e.batch.entry.from.index}
	if row[0] == etcdrow.Key {
		c.revision = e.began + 1
		e.batch.revision = c.revision
	}
	e.batch.add(c)

	e.written += c.plainSize()
	if e.written > maxWriteBytes {
		check(errTooManyChanges)
	}
}
