package exploration

import (
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/scheduler/internal/standby/role"
)

// keys is a state of a cluster's keys: a write, and the state before it.
type keys struct {
	before *keys
	at     time.Duration // when the write was acknowledged
}

func (k *keys) includes(earlier *keys) bool {
	for ; k != nil && k != earlier; k = k.before {
	}
	return k == earlier
}

// until returns the state of an earlier time.
func (k *keys) until(at time.Duration) *keys {
	for k != nil && k.at > at {
		k = k.before
	}
	return k
}

// layer is a layer in a site's bucket.
type layer struct {
	keyspace.Position
	catalog          *keyspace.Catalog
	keys             *keys
	written, arrives time.Duration
}

func (l *layer) final() uint64 {
	if l.Final {
		return l.catalog.Standby.Final
	}
	return 0
}

// site is a cluster with its backup job, its bucket and its follower.
type site struct {
	*world
	id      uint64
	other   *site
	catalog *keyspace.Catalog

	skew time.Duration // of its date
	last uint64        // its latest timestamp

	keys      *keys
	torn      bool            // a step has written a part of its keys
	restarted bool            // a promotion has changed rows
	commits   []time.Duration // when its open transactions will commit

	jobStopped bool
	lag        time.Duration // of its bucket
	layers     []*layer
	arrived    int // how many layers are in the bucket without a hole

	follower
}

func (s *site) date() time.Time { return epoch.Add(s.now + s.skew) }

func (s *site) timestamp() uint64 {
	s.last = max(s.last+1, base.ComposeTS(s.date().UnixMilli(), 0))
	return s.last
}

func (s *site) state() *keyspace.Standby { return &s.catalog.Standby }

// request is the scheduler.
func (s *site) request(req standby.Request) error {
	next := s.catalog.Clone()
	err := role.Apply(next, req, role.World{
		Now: s.timestamp(), Cluster: s.id, Numbered: true, FollowerAlive: s.now-s.heard < standby.TakeoverAfter,
	})
	if err == nil {
		if next.Standby.Role != s.state().Role || next.Standby.Sealed != s.state().Sealed {
			s.logf("site %d: %s makes it %q, sealed %v", s.id, req.Action, next.Standby.Role, next.Standby.Sealed)
		}
		s.catalog = next
	}
	return err
}

// serve lets applications write. A transaction that has its locks commits also after a demotion.
func (s *site) serve() {
	if s.state().Role == keyspace.Serving && s.chance(5) {
		s.commits = append(s.commits, s.now+s.pick(0, 0, 0, time.Second, 8*time.Second))
	}
	for len(s.commits) > 0 && s.commits[0] <= s.now {
		s.commits = s.commits[1:]
		if !s.state().Follows() {
			s.keys = &keys{s.keys, s.now}
		}
	}
}

// backUp is the backup job. A promotion begins a new chain.
func (s *site) backUp() {
	for s.arrived < len(s.layers) && s.layers[s.arrived].arrives <= s.now {
		s.arrived++
	}

	state, interval := s.state(), 10*time.Second
	if state.Role == keyspace.Demoted {
		interval = time.Second
	}
	if s.jobStopped || state.Follows() || len(s.layers) > 0 && s.now-s.layers[len(s.layers)-1].written < interval {
		return
	}

	s.layers = append(s.layers, &layer{
		Position: keyspace.Position{
			Cluster: s.id, Chain: fmt.Sprint(state.Promoted), Layer: len(s.layers), At: s.timestamp(), Final: state.Final != 0,
		},
		catalog: s.catalog, keys: s.keys, written: s.now, arrives: s.now + s.lag,
	})
}

// newest returns the last layer in the bucket, or nil.
func (s *site) newest() *layer {
	if s.arrived == 0 {
		return nil
	}
	return s.layers[s.arrived-1]
}

// endAfter returns the last layer in the bucket that continues a position.
func (s *site) endAfter(p keyspace.Position) *layer {
	end := s.layers[p.Layer]
	for _, l := range s.layers[p.Layer:s.arrived] {
		if l.Chain == p.Chain {
			end = l
		}
	}
	return end
}
