package twophase

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// LogicalBits is the width of the counter in a timestamp. The bits above it are milliseconds.
const LogicalBits = percolator.LogicalBits

// Time formats a timestamp: 1200ms+3 is the counter 3 in millisecond 1200.
func Time(at uint64) string {
	switch {
	case at == math.MaxUint64:
		return "MaxUint64"
	case at>>LogicalBits == 0:
		return fmt.Sprint(at)
	}
	return fmt.Sprintf("%dms+%d", at>>LogicalBits, at&(1<<LogicalBits-1))
}

func (l Lock) String() string {
	return fmt.Sprintf("lock{start %s, primary %q, ttl %d, %s}", Time(l.Start), l.Primary, l.TTL, change(l.Delete, l.Value))
}

func (v Version) String() string {
	return fmt.Sprintf("version{start %s, commit %s, %s}", Time(v.Start), Time(v.Commit), change(v.Delete, v.Value))
}

func change(deletes bool, value string) string {
	if deletes {
		return "delete"
	}
	return fmt.Sprintf("put %.24q", value)
}

// State is everything that a key holds.
type State struct {
	Lock       Lock      // the zero value: none
	Versions   []Version // the newest first
	RolledBack []uint64  // the starts of the rollback marks, the newest first
}

func (s State) String() string {
	parts := []string{"no lock"}
	if s.Lock != (Lock{}) {
		parts[0] = s.Lock.String()
	}
	for _, v := range s.Versions {
		parts = append(parts, v.String())
	}
	for _, start := range s.RolledBack {
		parts = append(parts, "rollback{start "+Time(start)+"}")
	}
	return strings.Join(parts, ", ")
}

// Equal reports whether two keys hold the same.
func (s State) Equal(other State) bool {
	return s.Lock == other.Lock && slices.Equal(s.Versions, other.Versions) && slices.Equal(s.RolledBack, other.RolledBack)
}

// After returns the state in which a step leaves the key, or the step's error.
func (s State) After(key string, step func(*Key) error) (State, error) {
	e := memdb.New(memdb.Options{})
	if err := s.store(e, key); err != nil {
		return s, err
	}
	if err := apply(e, key, step); err != nil {
		return s, err
	}
	return load(e, key)
}

// apply runs a step on a key of an engine, and writes its changes unless it fails.
func apply(e engine.Engine, name string, step func(*Key) error) error {
	view, key := e.Snapshot(), percolator.KeyOf([]byte(name))
	defer view.Close()
	r, w := mvcc.NewReader(view, key.Stored, key.Stored), new(mvcc.Writes)
	defer func() { _ = r.Close() }() // the reads have reported their errors
	err := On(r, w, key, step)
	if err == nil && w.Len() > 0 {
		_, err = e.Write(&w.Batch)
	}
	return err
}

// store writes the state to a key that has no rows.
func (s State) store(e engine.Engine, name string) error {
	return apply(e, name, func(k *Key) error {
		if s.Lock != (Lock{}) {
			k.PutLock(s.Lock)
		}
		for _, v := range s.Versions {
			k.PutVersion(v)
		}
		for _, start := range slices.Backward(s.RolledBack) { // the last one writes the front row
			k.PutRollback(start)
		}
		return nil
	})
}

// load returns the state of a key.
func load(e engine.Engine, name string) (s State, err error) {
	err = apply(e, name, func(k *Key) error {
		s.Lock, _ = k.Lock()
		s.Versions = k.Versions()
		view := e.Snapshot()
		defer view.Close()
		h, err := mvcc.HistoryOf(view, k.key.Stored, math.MaxInt)
		s.RolledBack = h.RolledBack
		return err
	})
	return s, err
}
