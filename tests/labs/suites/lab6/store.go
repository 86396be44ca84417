package lab6

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

var (
	errSnapshot = errors.New("the store's Snapshot has failed")
	errWrite    = errors.New("the store's Write has failed")
)

const storeLane = "store"

// store implements Store, and checks each write before it applies it.
type store struct {
	*run
	keys     snapshot
	outcomes map[uint64]outcome // by the transaction's start
}

// outcome is how a transaction has ended.
type outcome struct {
	how string // "committed" or "rolled back"
	key string
	by  *request
}

// snapshot implements Snapshot.
type snapshot map[string]state

func (s snapshot) Decide(key string, batch *Batch, step func(*Key) error) error {
	after, err := s[key].After(key, step)
	if err != nil || after.Equal(s[key]) {
		return err
	}
	if batch.changed == nil {
		batch.changed = map[string]state{}
	}
	batch.changed[key] = after
	return nil
}

func (s *store) RollbackKey(k *Key, start uint64) error {
	r, w, key := k.Rows()
	err := percolator.Rollback(r, w, key, start)
	if errors.As(err, new(*percolator.Committed)) {
		return ErrCommitted
	}
	return err
}

func (s *store) Snapshot() (Snapshot, error) {
	q := s.caller()
	s.say(q, "takes a snapshot")
	if q.phase != holding {
		s.misused(q, "a request reads only while it holds its latches, or its snapshot may miss the write of the previous holder",
			"takes a snapshot without its latches")
	}
	q.read = maps.Clone(s.keys)
	arrow := s.t.Timeline().Send(storeLane, q.name, "snapshot")
	if err := s.delay(q, errSnapshot); err != nil {
		return nil, err
	}
	s.t.Timeline().Arrive(arrow)
	return q.read, nil
}

func (s *store) Write(batch *Batch) error {
	if batch == nil || len(batch.changed) == 0 {
		return nil
	}
	batch = &Batch{maps.Clone(batch.changed)} // other requests run before it is applied
	q, keys := s.caller(), slices.Sorted(maps.Keys(batch.changed))
	s.say(q, "begins to write %q", keys)
	arrow := s.t.Timeline().Send(q.name, storeLane, fmt.Sprintf("write %q", keys))
	if q.phase != holding {
		s.misused(q, "a request releases its latches only after Write has returned, or the next holder may read the old state",
			"writes without its latches")
	}
	s.checkWhole(q, batch, keys)
	if err := s.delay(q, errWrite); err != nil {
		return err
	}
	s.t.Timeline().Arrive(arrow)
	for _, key := range keys {
		s.note(q, "has written %q: %v", key, batch.changed[key])
		s.checkOutcomes(q, key, batch.changed[key])
	}
	for _, key := range keys {
		if !s.keys[key].Equal(q.read[key]) {
			s.fail(q, "no other request changes a key between the read and the write of a request",
				"has written %q from a stale snapshot\nit read:      %v\nthe key held: %v%s", key, q.read[key], s.keys[key], q.misuse)
		}
	}
	maps.Copy(s.keys, batch.changed)
	q.wrote = true
	return nil
}

// delay spends the time of a call, and returns the call's fault if the request is to meet it.
func (s *store) delay(q *request, fault error) error {
	s.sleep(1 + s.t.Rand().IntN(3))
	if !errors.Is(q.fault, fault) {
		return nil
	}
	q.faulted = true
	s.note(q, "learns that %v", fault)
	return fault
}

// checkWhole checks that a batch, which changes the keys, holds exactly the changes of its request.
func (s *store) checkWhole(q *request, batch *Batch, keys []string) {
	const oneWrite = "all changes of a request go into one Write; a crash between two writes would leave a part of the request"
	want, rejections := q.expected(q.read)
	switch {
	case q.read == nil:
		s.fail(q, "each request decides from a snapshot of its own", "writes without a call of Snapshot")
	case q.wrote:
		s.fail(q, oneWrite, "writes a second time")
	case len(rejections) > 0:
		s.fail(q, "if the step fails on one key, no key of the request changes",
			"writes %q, although on %q its step returns %s", keys, rejections[0].key, shown(rejections[0].err))
	}
	for _, key := range distinct(slices.Concat(keys, q.keys)) {
		got, written := batch.changed[key]
		switch wanted, changes := want.changed[key]; {
		case changes && !written:
			s.fail(q, oneWrite, "writes %q without %q", keys, key)
		case written && !changes:
			s.fail(q, "a batch holds only the changes of its own request", "writes %q, which its step does not change", key)
		case !got.Equal(wanted):
			s.fail(q, "each key gets the request's step, with the arguments for that key", "writes to %q: %v\ninstead of: %v", key, got, wanted)
		}
	}
}

// checkOutcomes checks that the new state of a key contradicts no earlier write.
func (s *store) checkOutcomes(q *request, key string, now state) {
	note := func(start uint64, how string) {
		first, ended := s.outcomes[start]
		if !ended {
			s.outcomes[start] = outcome{how, key, q}
		} else if first.how != how {
			s.fail(q, "a transaction is never both committed and rolled back",
				"has %s transaction %d on %q, which %s has %s on %q%s", how, start, key, first.by.name, first.how, first.key, cmp.Or(q.misuse, first.by.misuse))
		}
	}
	for _, v := range now.Versions {
		note(v.Start, "committed")
	}
	for _, start := range now.RolledBack {
		note(start, "rolled back")
	}
}
