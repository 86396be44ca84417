package idmap

import (
	"iter"
	"math/bits"
	"sync"
	"sync/atomic"
)

// Map maps ids to pointers. The zero value is empty, and all methods may be called concurrently.
// The id 0 is never present.
type Map[T any] struct {
	table atomic.Pointer[table[T]]

	mu   sync.Mutex // for writers
	used int        // slots of the table that have an id
}

// table is a hash table with linear probing. A slot keeps its id for the life of the table, so
// a reader never misses an id because another one was deleted.
//
// INVARIANT: the length is a power of two, and at least half of the slots have no id.
type table[T any] []slot[T]

type slot[T any] struct {
	id    atomic.Uint64
	value atomic.Pointer[T] // nil: deleted
}

// find returns the slot of id, or else the free slot that it would take.
func (t table[T]) find(id uint64) (_ *slot[T], found bool) {
	const golden = 0x9e3779b97f4a7c15
	for i, _ := bits.Mul64(id*golden, uint64(len(t))); ; i = (i + 1) & uint64(len(t)-1) {
		switch t[i].id.Load() {
		case 0:
			return &t[i], false
		case id:
			return &t[i], true
		}
	}
}

// Load returns the value of id, or nil.
func (m *Map[T]) Load(id uint64) *T {
	if t := m.table.Load(); t != nil {
		if s, found := t.find(id); found {
			return s.value.Load()
		}
	}
	return nil
}

// Store sets the value of id, which must not be 0.
func (m *Map[T]) Store(id uint64, value *T) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t := m.table.Load(); t == nil || 2*(m.used+1) > len(*t) {
		m.rebuild()
	}
	m.put(*m.table.Load(), id, value)
}

func (m *Map[T]) put(t table[T], id uint64, value *T) {
	s, found := t.find(id)
	s.value.Store(value)
	if !found {
		s.id.Store(id)
		m.used++
	}
}

// rebuild replaces the table with one that has no deleted ids and is at most a third full.
func (m *Map[T]) rebuild() {
	present := 0
	for range m.All() {
		present++
	}
	t := make(table[T], 1<<bits.Len(uint(3*present+8)))
	m.used = 0
	for id, value := range m.All() {
		m.put(t, id, value)
	}
	m.table.Store(&t)
}

// CompareAndDelete deletes id if its value is old.
func (m *Map[T]) CompareAndDelete(id uint64, old *T) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t := m.table.Load(); t != nil {
		if s, found := t.find(id); found {
			s.value.CompareAndSwap(old, nil)
		}
	}
}

// All yields the ids and their values in no particular order. It may miss concurrent changes.
func (m *Map[T]) All() iter.Seq2[uint64, *T] {
	return func(yield func(uint64, *T) bool) {
		t := m.table.Load()
		if t == nil {
			return
		}
		for i := range *t {
			s := &(*t)[i]
			if id, value := s.id.Load(), s.value.Load(); id != 0 && value != nil && !yield(id, value) {
				return
			}
		}
	}
}
