package stores

import (
	"context"
	"errors"
	"strconv"
	"time"

	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/ledger"
)

// startReader starts a client that reads all keys again and again at one time, for longer than
// versions live. A barrier protects some of these times: no read may be refused under it. Now and
// then the client moves the safe points to the present itself, as some applications do.
func (c *collection) startReader() {
	p, ctx := c.newProcess(), context.Background()
	p.tasks.Start(func() {
		for n := 0; p.tasks.Sleep(ctx, c.upTo(2*time.Second)) == nil && !c.cluster.resting; n++ {
			now, err := p.Timestamp(ctx)
			if err != nil {
				continue
			}
			switch at := now - txn.Timestamp(c.upTo(c.options.life).Milliseconds(), 0); c.rand.IntN(4) {
			case 0:
				_ = c.change(ctx, p.tasks, func(s *safepoint.State, later uint64) error { return s.AdvanceBoth(later, now) }) // either outcome is good
			case 1:
				p.readAgain(ctx, at, 0)
			default:
				c.readUnderBarrier(ctx, p, safepoint.Hold{Kind: safepoint.Barrier, Name: strconv.Itoa(n), At: at})
			}
		}
	})
}

func (c *collection) readUnderBarrier(ctx context.Context, p *txnProcess, barrier safepoint.Hold) {
	ttl, expires := time.Second+c.upTo(10*time.Second), uint64(0)
	err := c.change(ctx, p.tasks, func(s *safepoint.State, now uint64) error {
		held, err := s.SetHold(now, barrier, ttl)
		expires = held.Expires
		return err
	})
	if err != nil {
		return
	}
	p.readAgain(ctx, barrier.At, expires)
	_ = c.change(ctx, p.tasks, func(s *safepoint.State, _ uint64) error { // or else it expires
		_, err := s.Release(barrier.Kind, barrier.Name)
		return err
	})
}

// readAgain reads all keys a few times. The ledger judges the values. A barrier keeps them until expires.
func (p *txnProcess) readAgain(ctx context.Context, at, expires uint64) {
	for n := 1 + p.rand.IntN(3); n > 0 && !p.cluster.resting; n-- {
		_ = p.tasks.Sleep(ctx, p.upTo(3*time.Second)) // ctx is not done
		err := p.client.ViewAt(ctx, kv.Timestamp(at), func(tx *kv.Tx) (err error) {
			for _, err = range tx.Range(ctx, kv.Scan{}) { // an error is the last element
			}
			return err
		})
		p.requireNoRefusal("the long reader", err)
		switch held := p.oracle.last < expires; {
		case held && errors.Is(err, kv.ErrTooOld):
			p.world.Fail("a read at %d is refused under a barrier: %v", at, err)
		case held && err == nil && ledger.Milliseconds(at, p.oracle.last) > uint64(p.options.life.Milliseconds()):
			p.cluster.tally.Counts[sim.HeldReads]++
		}
	}
}
