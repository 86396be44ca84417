package lab6

import (
	"errors"
	"fmt"

	"github.com/flotillakv/flotilla/tests/labs/judge"
)

// latchesAlone runs requests that only hold their latches for some time.
func latchesAlone(t *judge.T, steps func() Steps) {
	r := newRun(t, steps())
	hold := func(after int, keys ...string) {
		r.start(after, &request{call: fmt.Sprintf("Acquire(%q)", keys), keys: keys}, func() {
			release := r.latches.Acquire(keys)
			r.sleep(3 + t.Rand().IntN(3))
			release()
		})
	}
	t.Log("two requests have no common key, and one has a key twice")
	hold(0, "a", "b")
	hold(1, "c")
	hold(10, "d", "e", "d")
	r.finish()

	t.Log("one request waits for a key, and then two do")
	hold(0, "f", "g")
	hold(1, "g")
	r.finish()
	hold(0, "h")
	hold(1, "h")
	hold(2, "f", "h")
	r.finish()

	t.Log("two requests name their keys in opposite orders, while a third holds the middle one")
	hold(0, "j")
	hold(1, "i", "j", "k")
	hold(2, "k", "j", "i")
	r.finish()

	t.Log("random requests")
	for range 9 {
		hold(t.Rand().IntN(20), r.someKeys(1)...)
	}
	r.finish()
}

// wholeRequests sends one request at a time, so it needs no latches.
func wholeRequests(t *judge.T, steps func() Steps) {
	r := newRun(t, steps()).withExecutor()
	r.expect(r.prewrite(20, "b", "d", "f"), nil)
	r.expect(r.prewrite(30, "a", "d", "g"), ErrLocked)
	r.expect(r.commit(20, "b", "c", "f"), ErrNoLock)
	r.expect(r.commit(20, "d"), nil)
	r.expect(r.rollback(20, "b", "d", "f"), ErrCommitted)
	r.expect(r.commit(20, "b", "d", "f", "b"), nil)
	r.expect(r.commit(20, "b", "d", "f"), nil)
	r.expect(r.prewrite(10, "a", "d", "g"), ErrConflict)
	r.expect(r.prewrite(30, "a", "d"), nil)
	r.expect(r.rollback(30, "a", "d", "e", "a"), nil)
	r.expect(r.prewrite(30, "c", "e", "g"), ErrRolledBack)
	r.expect(r.commit(30, "a", "d"), ErrRolledBack)
}

// latchedRequests takes each kind of request through each way in which it can end.
func latchedRequests(t *judge.T, steps func() Steps) {
	r := newRun(t, steps()).withExecutor()
	r.strict = true
	attempts := func(kind func(uint64, ...string) *request, start uint64, keys ...string) {
		for _, fault := range []error{errSnapshot, errWrite, nil, nil} { // the last attempt changes nothing
			q := kind(start, keys...)
			q.fault = fault
			r.expect(q, fault)
		}
	}
	attempts(r.prewrite, 10, "a", "b", "c")
	r.expect(r.prewrite(20, "c", "d"), ErrLocked)
	attempts(r.commit, 10, "a", "b", "c", "a")
	r.expect(r.rollback(10, "a", "b"), ErrCommitted)
	attempts(r.rollback, 20, "c", "d", "c")
	r.expect(r.commit(20, "c", "d"), ErrRolledBack)
}

// races sends concurrent requests. The commit and the rollback of a transaction always have its
// primary key in common, so only one of them may succeed.
func races(t *judge.T, steps func() Steps) {
	r, random := newRun(t, steps()).withExecutor(), t.Rand()
	for _, start := range []uint64{10, 20} {
		t.Logf("the client of transaction %d commits, while another client rolls it back", start)
		keys := r.someKeys(2)
		r.expect(r.prewrite(start, keys...), nil)
		r.send(random.IntN(2), r.commit(start, keys...))
		r.send(random.IntN(2), r.rollback(start, keys...))
		r.finish()
	}
	t.Log("several transactions compete, and their requests overtake each other")
	for i := range 4 {
		start, keys, begin := uint64(30+10*i), r.someKeys(2), 10*(i/2)
		r.send(begin+random.IntN(4), r.prewrite(start, keys...))
		r.send(begin+2+random.IntN(8), r.commit(start, keys[:1+random.IntN(len(keys))]...))
		r.send(begin+2+random.IntN(8), r.rollback(start, keys...))
	}
	r.finish()
}

// expect runs a request alone. The other checks compare a request with the student's own steps, so
// a wrong result here is a mistake of those steps.
func (r *run) expect(q *request, want error) {
	r.send(1, q)
	r.finish()
	if !errors.Is(q.result, want) {
		r.fail(q, "the steps on single keys follow the rules of Steps; pass steps 6.1 to 6.4 first", "returned %s, not %s", shown(q.result), shown(want))
	}
}

// someKeys returns from least to three different keys.
func (r *run) someKeys(least int) []string {
	return r.shuffled([]string{"a", "b", "c", "d", "e"})[:least+r.t.Rand().IntN(4-least)]
}
