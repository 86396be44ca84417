package stores

import (
	"math"

	"github.com/pkg/errors"
)

// shown is what the ledger was last shown of a replica.
type shown struct{ version, closed uint64 }

// showClosed lets the ledger judge every closed time of the store, also those at which no client reads.
func (s *service) showClosed() {
	p, t := s.process, s.process.cluster.txns
	for _, r := range p.store.Regions() {
		replica, _ := s.executor.Closed().Replica(r.Id)
		if now := (shown{replica.Region.GetRegionEpoch().GetVersion(), replica.Closed}); now.closed != 0 && now != s.shown[r.Id] {
			s.shown[r.Id] = now
			t.ledger.OnClosed(p.machine.ID, p.engine, replica.Region, replica.Closed)
		}
	}
	if p.machine.ID == 1 {
		t.showResolved()
	}
}

// showResolved tells the ledger the smallest resolved time, if all stores run.
func (t *transactions) showResolved() {
	least := uint64(math.MaxUint64)
	for _, p := range t.cluster.running[1:] {
		if p == nil || len(p.service.shown) == 0 {
			return
		}
		if resolved, found := p.service.executor.ResolvedTime(); found {
			least = min(least, resolved)
		}
	}
	if least != math.MaxUint64 {
		t.ledger.OnResolved(least)
	}
}

// closedUpTo returns an error until every replica is closed at a time.
func (t *transactions) closedUpTo(at uint64) error {
	for _, p := range t.cluster.running[1:] {
		for _, r := range p.store.Regions() {
			if closed := p.service.shown[r.Id].closed; closed < at {
				return errors.Errorf("machine %d has closed region %d at %d, and not yet at %d", p.machine.ID, r.Id, closed, at)
			}
		}
	}
	return nil
}
