package ledger

import (
	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/sim"
)

// A store deletes due keys in transactions of its own. They send no requests, so the ledger learns
// of them from their timestamps and their proposals.

// OnStoreTimestamp sees a timestamp with which a store may begin a transaction.
func (l *Ledger) OnStoreTimestamp(start uint64) { l.begin(&l.stores, start, 0).excused = true }

// addExpiry records a proposed version if it belongs to a store's transaction. held is the key's lock.
func (p *proposal) addExpiry(op engine.Op, held mvcc.Lock) error {
	stored, commit := splitRow(op.Key)
	v, err := mvcc.DecodeVersion(op.Key, commit, op.Value)
	s := p.known[v.Start]
	if err != nil || s == nil || s.owner != &p.stores {
		return err
	}

	key, _ := mvcc.DecodeKey(stored)
	s.writes[string(key)] = &write{txn: s, admitted: true}
	if held.Start == s.start {
		s.pessimistic = true
		p.checks = append(p.checks, func() { p.tally.Counts[sim.ContendedExpiries]++ })
	}
	return nil
}
