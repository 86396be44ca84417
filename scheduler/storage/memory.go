package storage

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/google/btree"
)

// Memory is a KV for tests. Its leases end only through Revoke, Expire or ExpireAll.
type Memory struct {
	mu        sync.Mutex
	before    func(Txn) error
	revision  int64
	items     *btree.BTreeG[memoryItem]
	lastLease int64
	leases    map[int64]bool
	changed   chan struct{} // closed and replaced at every change
}

type memoryItem struct {
	Item
	lease int64
}

// NewMemory returns an empty Memory.
func NewMemory() *Memory {
	less := func(a, b memoryItem) bool { return a.Key < b.Key }
	return &Memory{items: btree.NewG(16, less), leases: make(map[int64]bool), changed: make(chan struct{})}
}

// BeforeCommit sets a hook that runs before each transaction and may reject it. Nil
// removes the hook.
func (m *Memory) BeforeCommit(f func(Txn) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.before = f
}

// Get implements KV.
func (m *Memory) Get(ctx context.Context, key string) (*Item, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	it, ok := m.items.Get(memoryItem{Item: Item{Key: key}})
	if !ok {
		return nil, nil
	}
	return it.clone(), nil
}

// Range implements KV.
func (m *Memory) Range(ctx context.Context, from, to string, limit int) ([]Item, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	var items []Item
	m.items.AscendRange(memoryItem{Item: Item{Key: from}}, memoryItem{Item: Item{Key: to}}, func(it memoryItem) bool {
		items = append(items, *it.clone())
		return limit <= 0 || len(items) < limit
	})
	return items, nil
}

// Commit implements KV.
func (m *Memory) Commit(ctx context.Context, txn Txn) (int64, error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	if err := txn.check(); err != nil {
		return 0, err
	}
	m.mu.Lock()
	before := m.before
	m.mu.Unlock()
	if before != nil {
		if err := before(txn); err != nil {
			return 0, err
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if txn.Guard.Key != "" && !m.holds(txn.Guard) {
		return 0, ErrGuardLost
	}
	for _, c := range txn.If {
		if !m.holds(c) {
			return 0, ErrConflict
		}
	}
	for _, op := range txn.Then {
		if op.Lease != 0 && !m.leases[op.Lease] {
			return 0, ErrLeaseGone
		}
	}
	m.revision++
	for _, op := range txn.Then {
		m.apply(op)
	}
	m.notify()
	return m.revision, nil
}

func (m *Memory) apply(op Op) {
	it := memoryItem{Item: Item{Key: op.Key, Value: slices.Clone(op.Value), Revision: m.revision}, lease: op.Lease}
	if op.Delete {
		m.items.Delete(it)
		return
	}
	m.items.ReplaceOrInsert(it)
}

// AwaitChange implements KV.
func (m *Memory) AwaitChange(ctx context.Context, key string, revision int64) (int64, error) {
	for {
		m.mu.Lock()
		now, changed := m.revisionOf(key), m.changed
		m.mu.Unlock()
		if now != revision {
			return now, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// Grant implements KV.
func (m *Memory) Grant(ctx context.Context, _ time.Duration) (Lease, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lastLease++
	m.leases[m.lastLease] = true
	return &memoryLease{kv: m, id: m.lastLease}, nil
}

// Expire ends a lease as if its time had passed.
func (m *Memory) Expire(lease int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.leases[lease] {
		return
	}
	delete(m.leases, lease)
	m.revision++
	var gone []memoryItem
	m.items.Ascend(func(it memoryItem) bool {
		if it.lease == lease {
			gone = append(gone, it)
		}
		return true
	})
	for _, it := range gone {
		m.items.Delete(it)
	}
	m.notify()
}

// ExpireAll ends every lease.
func (m *Memory) ExpireAll() {
	m.mu.Lock()
	last := m.lastLease
	m.mu.Unlock()
	for id := range last {
		m.Expire(id + 1)
	}
}

// holds REQUIRES m.mu.
func (m *Memory) holds(c Cond) bool { return m.revisionOf(c.Key) == c.Revision }

// revisionOf REQUIRES m.mu.
func (m *Memory) revisionOf(key string) int64 {
	it, _ := m.items.Get(memoryItem{Item: Item{Key: key}})
	return it.Revision
}

// notify REQUIRES m.mu.
func (m *Memory) notify() {
	close(m.changed)
	m.changed = make(chan struct{})
}

func (it *memoryItem) clone() *Item {
	return &Item{Key: it.Key, Value: slices.Clone(it.Value), Revision: it.Revision}
}

type memoryLease struct {
	kv *Memory
	id int64
}

func (l *memoryLease) ID() int64 { return l.id }

func (l *memoryLease) Renew(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	l.kv.mu.Lock()
	defer l.kv.mu.Unlock()
	if !l.kv.leases[l.id] {
		return ErrLeaseGone
	}
	return nil
}

func (l *memoryLease) Revoke(ctx context.Context) error {
	l.kv.Expire(l.id)
	return ctx.Err()
}
