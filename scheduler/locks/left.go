package locks

import (
	"slices"

	"github.com/flotillakv/flotilla/internal/txnend"
)

// maxStuck limits the stuck transactions that an Ender remembers.
const maxStuck = 10

// Left returns the transactions whose locks EndLocks has last left. It does not block.
func (e *Ender) Left() txnend.LocksLeft {
	e.mu.Lock()
	defer e.mu.Unlock()
	return txnend.LocksLeft{Spared: e.left.Spared, Stuck: slices.Clone(e.left.Stuck)}
}

// remember records the result of a pass, which says nothing about the transactions after upTo.
func (e *Ender) remember(upTo uint64, left txnend.LocksLeft) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if left.Spared.Start != 0 {
		e.left.Spared = left.Spared
	}
	later := slices.DeleteFunc(e.left.Stuck, func(s txnend.Stuck) bool { return s.Lock.Start <= upTo })
	all := slices.Concat(left.Stuck, later)
	e.left.Stuck = all[:min(len(all), maxStuck)]
}

// forget records that a transaction has ended.
func (e *Ender) forget(start uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.left.Stuck = slices.DeleteFunc(e.left.Stuck, func(s txnend.Stuck) bool { return s.Lock.Start == start })
}
