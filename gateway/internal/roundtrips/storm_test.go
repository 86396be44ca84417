package roundtrips

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"time"

	"github.com/flotillakv/flotilla/internal/etcdrow"
)

// disturbGateway strikes a gateway now and then. Its faults overlap with those of the stores.
func (x *exploration) disturbGateway(ctx context.Context, h *host, r *rand.Rand) {
	for pass(upTo(r, 20*time.Second)); ctx.Err() == nil; pass(upTo(r, 20*time.Second)) {
		switch lasting := upTo(r, 500*time.Millisecond<<r.IntN(4)); {
		case r.IntN(2) == 0 && h.beside == nil:
			x.tally.add("crashes of gateways", 1)
			x.countGateway(h)
			h.running.Load().kill()
			pass(lasting)
			x.start(h)
		case r.IntN(2) == 0:
			x.holdUp("cuts of gateways", lasting, &h.toCluster, &h.toSequencer)
		default:
			x.holdUp("cuts of gateways", lasting, &h.toSequencer)
		}
	}
}

// disturbStores strikes one store after another, and mostly the sequencer.
func (x *exploration) disturbStores(ctx context.Context, r *rand.Rand) {
	for pass(upTo(r, 4*time.Second)); ctx.Err() == nil; pass(upTo(r, 4*time.Second)) {
		s, lasting := x.findSequencer(), upTo(r, 500*time.Millisecond<<r.IntN(5))
		if s == nil || r.IntN(5) == 0 {
			s = x.stores[r.IntN(len(x.stores))]
		}

		switch r.IntN(6) {
		case 0:
			x.tally.add("stops of stores", 1)
			x.restart(s, s.stop, 0)
		case 1:
			x.tally.add("crashes of stores", 1)
			x.restart(s, s.kill, lasting)
		case 2, 3: // its gateways still reach it, while the others elect a leader
			x.holdUp("cuts of stores", 4*time.Second+lasting/2, &s.toStores)
		case 4:
			x.holdUp("cuts of stores", lasting, &s.toStores, &s.toGateways)
		case 5:
			x.holdUp("cuts of stores", lasting, &s.toGateways)
		}
	}
}

// disturbJournal moves the leader of the journal's region, splits that region, and rejects its entries.
func (x *exploration) disturbJournal(ctx context.Context, r *rand.Rand) {
	for ; ctx.Err() == nil; pass(upTo(r, time.Second)) {
		brief, cancel := context.WithTimeout(ctx, time.Second)
		count := func(what string, err error) {
			if err == nil {
				x.tally.add(what, 1)
			}
		}

		switch s := x.findSequencer(); r.IntN(8) {
		case 0:
			count("transfers", x.transferLeader(brief, x.journalEnd(), x.stores[r.IntN(len(x.stores))]))
		case 1: // the next entries may precede this border, and so take transactions
			revision := uint64(x.ledger.watched() + r.Int64N(20))
			count("splits", x.splitAt(brief, x.encoded(binary.BigEndian.AppendUint64([]byte{etcdrow.Journal}, revision))))
		default:
			if s != nil {
				s.dropsProposals.Store(true)
			}
		}
		cancel()
	}
}

func (x *exploration) holdUp(fault string, d time.Duration, valves ...*valve) {
	x.tally.add(fault, 1)
	for _, v := range valves {
		v.closeFor(d)
	}
	pass(d)
}
