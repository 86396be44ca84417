package roundtrips

import (
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// firstRevision is that of the first write to a keyspace.
const firstRevision = 2

// ledger compares the revisions in responses with the events that all gateways report. Each revision
// of its traffic changes one key, and each put with a value has another value.
type ledger struct {
	t *testing.T

	mu       sync.Mutex
	newest   int64            // the highest revision that any client has seen
	events   []string         // by revision, from firstRevision on
	next     map[*host]int64  // the revision that each watch waits for
	written  map[string]int64 // the revision of each value, according to the events
	promised map[string]int64 // the same according to the responses; 0 if the put has had no effect

	changes []*mvccpb.Event               // like events
	lists   map[int64][]map[string]string // the responses with all keys, by revision
}

func newLedger(t *testing.T) *ledger {
	return &ledger{
		t: t, next: make(map[*host]int64), written: make(map[string]int64), promised: make(map[string]int64),
		lists: make(map[int64][]map[string]string),
	}
}

// begin precedes a request. The caller passes the revision of a successful response to the result.
func (l *ledger) begin() (end func(revision int64)) {
	l.mu.Lock()
	defer l.mu.Unlock()

	seen := l.newest
	return func(revision int64) {
		assert.GreaterOrEqual(l.t, revision, seen, "a response is older than what was seen before its request")

		l.mu.Lock()
		defer l.mu.Unlock()
		l.newest = max(l.newest, revision)
	}
}

// notePut records the known outcome of a put.
func (l *ledger) notePut(value []byte, revision int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.promised[string(value)] = revision
}

// observe checks that a watch gets one event for each revision, in order.
func (l *ledger) observe(h *host, from, next int64, events []*mvccpb.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()

	from = max(from, firstRevision)
	assert.EqualValues(l.t, next-from, len(events), "the events of %s for [%d, %d)", h.addr, from, next)
	for i, e := range events {
		assert.Equal(l.t, from+int64(i), e.Kv.ModRevision, "the order of the events of %s", h.addr)
		l.noteEvent(e)
	}
	l.next[h] = next
}

// noteEvent checks that an event is the next one, or equals what another gateway has reported.
func (l *ledger) noteEvent(e *mvccpb.Event) {
	revision, value := e.Kv.ModRevision, string(e.Kv.Value)
	text := fmt.Sprintf("%v %s from %q to %q", e.Type, e.Kv.Key, e.PrevKv.GetValue(), value)
	if i := int(revision - firstRevision); i < len(l.events) {
		assert.Equal(l.t, l.events[i], text, "gateways disagree about revision %d", revision)
		return
	}

	assert.EqualValues(l.t, firstRevision+len(l.events), revision, "a watch has skipped revisions")
	if value != "" {
		assert.Zero(l.t, l.written[value], "the put of %q has taken effect again at revision %d", value, revision)
		l.written[value] = revision
	}
	l.changes = append(l.changes, e)
	l.events, l.newest = append(l.events, text), max(l.newest, revision)
}

// watched returns the revision up to which the ledger has all events.
func (l *ledger) watched() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(firstRevision + len(l.events) - 1)
}

// hasReported reports whether the watch of a host has passed a revision.
func (l *ledger) hasReported(h *host, revision int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.next[h] > revision
}

// checkPuts must follow the last event.
func (l *ledger) checkPuts() {
	l.mu.Lock()
	defer l.mu.Unlock()

	for value, revision := range l.promised {
		if !assert.Equal(l.t, revision, l.written[value], "the revision of %q in its response, and in the events", value) {
			return
		}
	}
}

// noteList records all keys of a revision.
func (l *ledger) noteList(revision int64, kvs []*mvccpb.KeyValue) {
	keys := make(map[string]string)
	for _, kv := range kvs {
		keys[string(kv.Key)] = string(kv.Value)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.lists[revision] = append(l.lists[revision], keys)
}

// checkLists must follow the last event.
func (l *ledger) checkLists() {
	l.mu.Lock()
	defer l.mu.Unlock()

	keys := make(map[string]string)
	for _, e := range l.changes {
		if keys[string(e.Kv.Key)] = string(e.Kv.Value); e.Type == mvccpb.Event_DELETE {
			delete(keys, string(e.Kv.Key))
		}
		for _, listed := range l.lists[e.Kv.ModRevision] {
			if !assert.Equal(l.t, keys, listed, "the keys of revision %d in the events, and in a response", e.Kv.ModRevision) {
				return
			}
		}
	}
}
