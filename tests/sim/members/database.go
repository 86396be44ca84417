package members

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/tests/sim"
)

// database is the metadata store. It never fails itself: the faults are on the way to it.
type database struct {
	*Group
	memory  *storage.Memory
	expires map[int64]time.Duration // by lease: the true time of its end
	watches []*watch
	storms  int // faults under way in which half of the requests go wrong
}

// watch waits for a key to leave a revision.
type watch struct {
	storage.Cond
	respond func(revision int64, _ error)
}

// always is the context of calls to storage.Memory, which do not wait.
var always = context.Background()

// newDatabase returns the metadata of a cluster that has been bootstrapped.
func newDatabase(g *Group) *database {
	d := &database{Group: g, memory: storage.NewMemory(), expires: map[int64]time.Duration{}}
	ops := []storage.Op{
		storage.Put(storage.IDPath, storage.EncodeNumber(g.LastID)),
		storage.Put(storage.BootstrapPath, storage.EncodeNumber(g.Regions[0].Id)),
	}
	put := func(path string, m interface{ Marshal() ([]byte, error) }) {
		data, _ := m.Marshal() // descriptors always can be
		ops = append(ops, storage.Put(path, data))
	}
	for _, s := range g.Stores {
		put(storage.StorePath(s.Id), s)
	}
	for _, r := range g.Regions {
		put(storage.RegionPath(r.Id), r)
	}
	if _, err := d.memory.Commit(always, storage.Txn{Then: ops}); err != nil {
		g.World.Fail("the first metadata: %v", err)
	}
	return d
}

func (d *database) holds(c storage.Cond) bool {
	item, _ := d.memory.Get(always, c.Key) // memory does not fail
	return item == nil && c.Revision == 0 || item != nil && item.Revision == c.Revision
}

// commit applies a transaction. by is nil for one of the election.
func (d *database) commit(by *Term, txn storage.Txn) (int64, error) {
	deposed := by != nil && !d.holds(by.leadership.Guard())
	revision, err := d.memory.Commit(always, txn)
	if err != nil {
		return 0, err
	}
	d.World.Note(uint64(revision), uint64(len(txn.Then)))
	for _, op := range txn.Then {
		if deposed {
			by.fail("has written %s after it lost the leader key", op.Key)
		}
		if store := new(metapb.Store); strings.HasPrefix(op.Key, storage.StorePrefix) && store.Unmarshal(op.Value) == nil {
			d.Recorded(&cluster.Store{Meta: store})
		}
	}
	d.changed()
	return revision, nil
}

// changed answers the watches, and checks that only the holder of the leader key is valid.
func (d *database) changed() {
	d.watches = slices.DeleteFunc(d.watches, func(w *watch) bool {
		if d.holds(w.Cond) {
			return false
		}
		w.respond(d.memory.AwaitChange(always, w.Key, w.Revision)) // returns at once
		return true
	})
	d.checkTerms()
}

// extend lets a lease end ttl from now.
func (d *database) extend(lease int64, ttl time.Duration) {
	d.expires[lease] = d.World.Now() + ttl
	d.World.After(ttl, func() {
		if d.expires[lease] == d.World.Now() {
			d.World.Sayf("lease %d expires", lease)
			d.expire(lease)
		}
	})
}

func (d *database) expire(lease int64) {
	delete(d.expires, lease)
	d.memory.Expire(lease)
	d.changed()
}

// fate is what happens to a request.
type fate uint8

const (
	answered   fate = iota
	lost            // before it takes effect
	unanswered      // it takes effect, and the response is lost
	late            // it takes effect after its caller has got an error
)

func (d *database) drawFate() fate {
	perMille := d.LossPerMille
	if d.storms > 0 {
		perMille = 500
	}
	if d.healed || d.Rand.IntN(1000) >= perMille {
		return answered
	}
	return lost + fate(d.Rand.IntN(3))
}

// longestDelay bounds how late a request takes effect.
const longestDelay = 8 * time.Second

var errNoAnswer = errors.New("the metadata store does not answer")

// ask sends a task's request. serve runs at the metadata store, and responds at once or later.
func ask[T any](ctx context.Context, p *process, serve func(d *database, respond func(T, error))) (T, error) {
	var none T
	if err := ctx.Err(); err != nil {
		return none, err
	}
	d, done := p.member.group.database, p.NewEvent()
	result, failure := none, errNoAnswer
	endAfter := func(delay time.Duration) {
		d.World.After(delay, func() {
			done.Wake()
			p.Wake()
		})
	}
	patience := upTo(d.Rand, d.Lease) >> d.Rand.IntN(8)
	switch fate := d.drawFate(); {
	case fate == lost || p.member.cuts > 0:
		endAfter(patience)
	case fate == late:
		d.Tally.Counts[sim.LateRequests]++
		endAfter(patience)
		d.World.After(patience+upTo(d.Rand, longestDelay)>>d.Rand.IntN(4), func() { serve(d, func(T, error) {}) })
	default:
		d.World.After(d.latency(), func() {
			serve(d, func(value T, err error) {
				if fate == unanswered || p.member.cuts > 0 {
					d.Tally.Counts[sim.LostAnswers]++
					endAfter(patience)
					return
				}
				result, failure = value, err
				endAfter(d.latency())
			})
		})
	}
	if err := done.Wait(ctx); err != nil {
		return none, err
	}
	return result, failure
}

// connection is the storage.KV of a process.
type connection struct {
	process *process
	term    *Term // that writes through it; nil for the election
}

func (c connection) Get(ctx context.Context, key string) (*storage.Item, error) {
	return ask(ctx, c.process, func(d *database, respond func(*storage.Item, error)) { respond(d.memory.Get(always, key)) })
}

func (c connection) Range(ctx context.Context, from, to string, limit int) ([]storage.Item, error) {
	return ask(ctx, c.process, func(d *database, respond func([]storage.Item, error)) {
		respond(d.memory.Range(always, from, to, limit))
	})
}

func (c connection) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	return ask(ctx, c.process, func(d *database, respond func(int64, error)) { respond(d.commit(c.term, txn)) })
}

func (c connection) AwaitChange(ctx context.Context, key string, revision int64) (int64, error) {
	return ask(ctx, c.process, func(d *database, respond func(int64, error)) {
		d.watches = append(d.watches, &watch{storage.Cond{Key: key, Revision: revision}, respond})
		d.changed()
	})
}

func (c connection) Grant(ctx context.Context, ttl time.Duration) (storage.Lease, error) {
	return ask(ctx, c.process, func(d *database, respond func(storage.Lease, error)) {
		granted, _ := d.memory.Grant(always, ttl) // memory does not fail
		d.extend(granted.ID(), ttl)
		respond(lease{c.process, granted.ID(), ttl}, nil)
	})
}

// lease is a storage.Lease of a process.
type lease struct {
	process *process
	id      int64
	ttl     time.Duration
}

func (l lease) ID() int64 { return l.id }

func (l lease) Renew(ctx context.Context) error {
	_, err := ask(ctx, l.process, func(d *database, respond func(struct{}, error)) {
		if d.expires[l.id] == 0 {
			respond(struct{}{}, storage.ErrLeaseGone)
			return
		}
		d.extend(l.id, l.ttl)
		respond(struct{}{}, nil)
	})
	return err
}

func (l lease) Revoke(ctx context.Context) error {
	_, err := ask(ctx, l.process, func(d *database, respond func(struct{}, error)) {
		d.expire(l.id)
		respond(struct{}{}, nil)
	})
	return err
}
