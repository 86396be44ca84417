package lab6

import (
	"errors"
	"fmt"
	"slices"
)

// request is one call of the student's code, and what the suite has seen of it.
type request struct {
	name, call string // such as R3, and the call with its arguments
	keys       []string
	execute    func() error
	step       func(key string, k *Key) error // what the request must do to each key
	fault      error                          // errSnapshot or errWrite: that method fails for this request

	phase   phase
	latched []string // the keys that it has passed to Acquire, once each
	repeats bool     // it has passed one of them twice
	misuse  string   // its first wrong use of latches, as a line for a failure
	waits   int
	read    snapshot // its last one
	wrote   bool
	faulted bool // it has met its fault
	result  error
}

func (q *request) String() string { return fmt.Sprintf("%s, %s,", q.name, q.call) }

// prewrite returns a request whose first key is the primary key. Each key gets a value of its own.
func (r *run) prewrite(start uint64, keys ...string) *request {
	lockOf := func(key string) Lock {
		return Lock{Start: start, Primary: keys[0], TTL: 3000, Value: fmt.Sprint(key, start)}
	}
	q := &request{keys: r.shuffled(keys)}
	var mutations []Mutation
	for _, key := range q.keys {
		mutations = append(mutations, Mutation{key, lockOf(key)})
	}
	q.call = fmt.Sprintf("Prewrite(%q, start %d)", q.keys, start)
	q.execute = func() error { return r.executor.Prewrite(mutations) }
	q.step = func(key string, k *Key) error { return r.steps.Prewrite(k, lockOf(key)) }
	return q
}

// commit returns a request that commits at the time start+5.
func (r *run) commit(start uint64, keys ...string) *request {
	q, at := &request{keys: r.shuffled(keys)}, start+5
	q.call = fmt.Sprintf("Commit(%q, start %d, commit %d)", q.keys, start, at)
	q.execute = func() error { return r.executor.Commit(slices.Clone(q.keys), start, at) }
	q.step = func(_ string, k *Key) error { return r.steps.Commit(k, start, at) }
	return q
}

func (r *run) rollback(start uint64, keys ...string) *request {
	q := &request{keys: r.shuffled(keys)}
	q.call = fmt.Sprintf("Rollback(%q, start %d)", q.keys, start)
	q.execute = func() error { return r.executor.Rollback(slices.Clone(q.keys), start) }
	q.step = func(_ string, k *Key) error { return r.store.RollbackKey(k, start) }
	return q
}

func (r *run) shuffled(keys []string) []string {
	keys = slices.Clone(keys)
	r.t.Rand().Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	return keys
}

// rejection is the failure of a step on a key.
type rejection struct {
	key string
	err error
}

// expected returns what the request's step makes of each of its keys in a snapshot.
func (q *request) expected(from snapshot) (batch Batch, rejections []rejection) {
	for _, key := range distinct(q.keys) {
		if err := from.Decide(key, &batch, func(k *Key) error { return q.step(key, k) }); err != nil {
			rejections = append(rejections, rejection{key, err})
		}
	}
	return batch, rejections
}

// send passes a request to the executor after some milliseconds.
func (r *run) send(after int, q *request) {
	r.start(after, q, func() {
		q.result = q.execute()
		r.note(q, "returns %s", shown(q.result))
		if q.phase == holding {
			r.fail(q, "a request releases its latches however it ends, or its keys stay blocked forever",
				"returned %s, and still holds its latches", shown(q.result))
		}
		r.checkResult(q)
	})
}

// checkResult compares what a request has returned with what it has read and written.
func (r *run) checkResult(q *request) {
	got := shown(q.result)
	if q.faulted {
		if !errors.Is(q.result, q.fault) {
			r.fail(q, "a request returns the errors of the store", "returned %s, although %v", got, q.fault)
		}
		return
	}
	if q.read == nil {
		r.fail(q, "each request decides from a snapshot of its own", "returned %s without a call of Snapshot", got)
	}
	switch batch, rejections := q.expected(q.read); {
	case len(rejections) > 0:
		if !slices.ContainsFunc(rejections, func(x rejection) bool { return sameKind(q.result, x.err) }) {
			r.fail(q, "if the step fails on some keys, the request returns one of their errors",
				"returned %s, but on %q its step returns %s", got, rejections[0].key, shown(rejections[0].err))
		}
	case q.result != nil:
		r.fail(q, "a request succeeds if its step succeeds on every key", "returned %s", got)
	case len(batch.changed) > 0 && !q.wrote:
		r.fail(q, "a request writes its changes before it returns nil", "returned nil, but has written nothing")
	}
}

// sameKind reports whether both errors wrap the same error of this lab.
func sameKind(a, b error) bool {
	kinds := []error{ErrLocked, ErrConflict, ErrRolledBack, ErrNoLock, ErrCommitted}
	return slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(a, kind) && errors.Is(b, kind) })
}

func shown(err error) string {
	if err == nil {
		return "nil"
	}
	return fmt.Sprintf("the error %q", err)
}
