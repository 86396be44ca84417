package workload

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/isolation"
)

// A plan is a transaction that has yet to run.
type plan struct {
	label    string
	readOnly bool
	body     func(*txn)
}

// A txn runs operations and records those that succeed. After an error it does nothing more,
// and its reads return empty values.
type txn struct {
	manner
	ctx      context.Context
	w        *Workload
	tx       *client.Tx
	index    int // in the history
	writes   int
	earliest uint64 // that its commit may have
	err      error
}

// run runs a plan in a new transaction.
func (w *Workload) run(ctx context.Context, c *client.Client, number int, p plan, m manner) error {
	// The record says "failed" until the commit, so it is true whenever the client dies.
	record := isolation.Txn{
		Client: number, Label: p.label, Outcome: isolation.Failed, Began: w.now(),
		Past: m.past(), Replica: m.view.Replica != client.Leader, Pessimistic: m.options.Pessimistic, Serializable: m.options.Serializable,
		WriteOnly: m.options.WriteOnly,
	}
	t := &txn{manner: m, ctx: ctx, w: w}
	body := func(tx *client.Tx) error {
		record.Start, record.Ended = uint64(tx.StartTS()), w.now()
		w.mu.Lock()
		t.tx, t.index, t.err = tx, len(w.history), nil // a stale read may run again, at an earlier time
		w.history = append(w.history, record)
		if !record.Past {
			w.earliest = max(w.earliest, record.Start+1)
		}
		w.mu.Unlock()
		p.body(t)
		return t.err
	}
	var err error
	if m.view != (client.ViewOptions{}) {
		err = c.ViewWith(ctx, m.view, body)
	} else {
		err = t.commit(c, body)
	}
	if t.tx != nil {
		t.end(err)
	}
	if errors.Is(err, errGivenUp) {
		return nil
	}
	return err
}

var errGivenUp = errors.New("rolled back on purpose")

func (t *txn) commit(c *client.Client, body func(*client.Tx) error) error {
	tx, err := c.BeginWith(t.ctx, t.options)
	if err != nil {
		return err
	}
	if err = body(tx); err == nil && t.givesUp {
		err = errGivenUp
	}
	if err != nil {
		_ = tx.Rollback(t.ctx) // the locks expire
		return err
	}
	t.w.update(t.index, func(r *isolation.Txn) { r.Outcome, t.earliest = isolation.Unknown, t.w.earliest })
	defer t.recordStart() // also if the simulation kills the client
	return tx.Commit(t.ctx)
}

// recordStart completes the record of a write-only transaction. Without a start it has sent nothing.
func (t *txn) recordStart() {
	t.w.update(t.index, func(r *isolation.Txn) {
		r.Start = uint64(t.tx.StartTS())
		if r.Start == 0 {
			r.Outcome = isolation.Failed
		}
	})
}

// end records the outcome.
func (t *txn) end(err error) {
	commit := uint64(t.tx.CommitTS())
	t.w.update(t.index, func(r *isolation.Txn) {
		r.Ended = t.w.now()
		switch {
		case err == nil:
			r.Outcome, r.Commit = isolation.Committed, commit
			t.checkOrder(commit)
		case r.Outcome == isolation.Unknown && client.IsOutcomeUnknown(err):
			r.Error, t.w.unsettled = err.Error(), append(t.w.unsettled, unsettled{t.index, err})
		default:
			r.Outcome, r.Error = isolation.Failed, err.Error()
		}
	})
}

// checkOrder checks a commit against the timestamps that were known when Commit was called. A history
// does not show that moment. REQUIRES: the workload's lock is held.
func (t *txn) checkOrder(commit uint64) {
	if commit != 0 && commit < t.earliest {
		t.w.early = append(t.w.early, isolation.Finding{Anomaly: EarlyCommit, Text: fmt.Sprintf(
			"%s committed at %d, but earlier starts and commits allow only %d or later", isolation.Name(t.index), commit, t.earliest)})
	}
	t.w.earliest = max(t.w.earliest, commit)
}

func (t *txn) record(op isolation.Op) {
	if t.err == nil {
		t.w.update(t.index, func(r *isolation.Txn) { r.Ops = append(r.Ops, op) })
	}
}

// unique returns a text that no other write has. It begins with the transaction's number.
func (t *txn) unique() string { return fmt.Sprintf("%d.%d", t.index+1, t.writes) }

func (t *txn) get(key string) string {
	if t.err != nil {
		return ""
	}
	var stored []byte
	var found bool
	if t.forUpdate {
		stored, found, t.err = t.tx.GetForUpdate(t.ctx, []byte(key))
	} else {
		stored, found, t.err = t.tx.Get(t.ctx, []byte(key))
	}
	return t.got(key, stored, found)
}

// tryGet is get, but the transaction continues if it has not got the key's lock.
func (t *txn) tryGet(key string) {
	if t.err == nil {
		t.get(key)
		if t.forUpdate && t.options.Pessimistic && (errors.Is(t.err, client.ErrLockWait) || errors.As(t.err, new(*client.Unavailable))) {
			t.err = nil
		}
	}
}

func (t *txn) got(key string, stored []byte, found bool) string {
	value := decode(stored, found)
	t.record(isolation.Op{Kind: isolation.Get, Key: isolation.Bytes(key), Value: value, ForUpdate: t.forUpdate})
	return string(value)
}

func (t *txn) batchGet(keys ...string) []string {
	values := make([]string, len(keys))
	if t.err != nil {
		return values
	}
	if t.forUpdate && !t.together { // one by one, in an order that may lead to a deadlock
		for i, key := range keys {
			values[i] = t.get(key)
		}
		return values
	}
	var asked, stored [][]byte
	for _, key := range keys {
		asked = append(asked, []byte(key))
	}
	if t.forUpdate {
		stored, t.err = t.tx.BatchGetForUpdate(t.ctx, asked)
	} else {
		stored, t.err = t.tx.BatchGet(t.ctx, asked)
	}
	for i, value := range stored {
		values[i] = t.got(keys[i], value, value != nil)
	}
	return values
}

func (t *txn) scan(s client.Scan) []isolation.Pair {
	if t.err != nil {
		return nil
	}
	op := isolation.Op{Kind: isolation.Range, Key: isolation.Bytes(s.From), To: isolation.Bytes(s.To), Limit: s.Limit, Reverse: s.Reverse}
	for p, err := range t.tx.Range(t.ctx, s) {
		if t.err = err; err != nil {
			return nil
		}
		op.Pairs = append(op.Pairs, isolation.Pair{Key: isolation.Bytes(p.Key), Value: decode(p.Value, true)})
	}
	t.record(op)
	return op.Pairs
}

// write puts, appends or deletes.
func (t *txn) write(kind isolation.Kind, key, value string) {
	if t.err != nil {
		return
	}
	if t.writes++; kind == isolation.Delete {
		t.err = t.tx.Delete([]byte(key))
	} else {
		t.err = t.tx.Put([]byte(key), []byte(encode(value, (t.index+t.writes)%longEvery == 0)))
	}
	t.record(isolation.Op{Kind: kind, Key: isolation.Bytes(key), Value: isolation.Bytes(value)})
}

// One value in longEvery is stored with more than longSize bytes.
const (
	longEvery = 16
	longSize  = 1200
)

// encode returns a value as it is stored. A long one is repeated, with spaces between.
func encode(value string, long bool) string {
	if !long {
		return value
	}
	return value + strings.Repeat(" "+value, longSize/(len(value)+1)+1)
}

// decode undoes encode, which keeps the history small. It leaves a damaged value as it is,
// so that the checks report it.
func decode(stored []byte, found bool) isolation.Bytes {
	if found && len(stored) == 0 {
		return "(empty)"
	}
	if value, _, long := strings.Cut(string(stored), " "); long && value != "" && encode(value, true) == string(stored) {
		return isolation.Bytes(value)
	}
	return isolation.Bytes(stored)
}
