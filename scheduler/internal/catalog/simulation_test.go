package catalog

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

var (
	seeds     = flag.Int("seeds", testlength.Rounds(15), "the number of seeds of the simulation")
	firstSeed = flag.Uint64("first", 0, "the first of these seeds")
)

// simulation adds clients, an administrator and faults to a world.
type simulation struct {
	*world
	names     int
	served    map[uint32]string            // the name under which a store has served each id
	confirmed map[uint32]keyspace.Keyspace // enabled on most stores
	dropped   map[uint32]bool
	written   map[string]uint32
}

func TestSimulation(t *testing.T) {
	testlength.SkipIfShort(t)
	var confirmed, dropped, written int
	for i := range uint64(*seeds) {
		seed := *firstSeed + i
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := &simulation{newWorld(t, seed), 0, map[uint32]string{}, map[uint32]keyspace.Keyspace{}, map[uint32]bool{}, map[string]uint32{}}
			for range 3000 {
				s.act()
				s.check()
			}
			s.finish()
			confirmed, dropped, written = confirmed+len(s.confirmed), dropped+len(s.dropped), written+len(s.written)
		})
	}
	t.Logf("%d keyspaces, %d drops, %d keys", confirmed, dropped, written)
	require.NotZero(t, min(confirmed, dropped, written))
}

func pick[T any](s *simulation, from ...T) T { return from[s.Rand().IntN(len(from))] }

func (s *simulation) act() {
	switch n, store := s.Rand().IntN(1000), s.Rand().IntN(3); {
	case n < 2:
		s.loseScheduler()
	case n < 7:
		s.failOver()
	case n < 12:
		s.disk.loseAnswer = true
	case n < 20:
		cut := s.Rand().IntN(6)
		for i := range s.stores {
			s.stores[i].cut = i == cut
		}
	case n < 45:
		s.administer()
	case n < 60:
		s.mergeAny()
	case n < 100:
		s.runOne(&s.delayed)
	case n < 160:
		s.write(&s.stores[store])
	case n < 200:
		s.Advance(7 * time.Second)
	case n < 300:
		for _, r := range s.regions {
			if s.Rand().IntN(5) > 0 {
				s.report(r, 1)
			}
		}
	case n < 550:
		s.poll(store)
	case n < 720:
		if err := s.keeper.step(); err != nil {
			require.ErrorIs(s.t, err, context.DeadlineExceeded)
		}
	default:
		s.runOne(&s.queue)
	}
}

// administer makes a request, which may fail.
func (s *simulation) administer() {
	if !s.keeper.upToDate() {
		return
	}
	maps.DeleteFunc(s.rows, func(_ string, by int) bool { return by == byV1 })
	live := slices.DeleteFunc(slices.Clone(s.index().Keyspaces), func(k keyspace.Keyspace) bool { return k.State != keyspace.Enabled || k.ID == keyspace.DefaultID })
	if s.names++; len(live) <= s.Rand().IntN(4) {
		_, _ = s.begin(Spec{Name: fmt.Sprint("k", s.names), Prefix: []byte(pick(s, "", "a", "b"))})
		return
	}
	id := pick(s, live...).ID
	s.dropped[id] = true
	_, _ = s.keeper.Drop(s.t.Context(), id, true)
}

func (s *simulation) mergeAny() {
	bound := pick(s, s.regions...).StartKey
	if key, _ := mvcc.DecodeKey(bound); s.merge(bound) {
		for id, k := range s.confirmed {
			for _, r := range k.Ranges() {
				require.True(s.t, s.dropped[id] || !bytes.Equal(key, r.Start) && !bytes.Equal(key, r.End), "a merge crosses a bound of %s", k.Name)
			}
		}
	}
}

// write lets a store admit a write by its own catalog, as package gate does. It is applied later.
func (s *simulation) write(at *simulatedStore) {
	if at.index == nil || len(at.index.Keyspaces) == 0 {
		return
	}
	k := pick(s, at.index.Keyspaces[max(0, len(at.index.Keyspaces)-4):]...)
	key := fmt.Sprintf("%s%s%d", pick(s, k.Ranges()...).Start, pick(s, "k", "\xf0"), k.ID)
	r := s.regionOf([]byte(key))
	switch place, within := at.index.OfRegion(r.StartKey, r.EndKey); {
	case within && k.V2() && place.Mode == 0:
		s.delayed = append(s.delayed, s.inEpoch(r, func(int) { s.rows[key] = byV1 }))
	case within && k.State == keyspace.Enabled:
		s.delayed = append(s.delayed, s.inEpoch(r, func(int) { s.rows[key], s.written[key] = int(k.ID), k.ID }))
	}
}

func (s *simulation) check() {
	copies := make(map[uint32]int)
	for _, store := range s.stores {
		if store.index == nil {
			continue
		}
		for _, k := range store.index.Keyspaces {
			if k.State != keyspace.Enabled {
				continue
			}
			if s.served[k.ID] = cmp.Or(s.served[k.ID], k.Name); s.served[k.ID] != k.Name {
				s.t.Fatalf("id %d is used again", k.ID)
			}
			if copies[k.ID]++; copies[k.ID] == 2 {
				s.confirmed[k.ID] = k
			}
		}
		for key, by := range s.rows {
			if k := store.index.OfKey([]byte(key)).Keyspace; k != nil && k.State == keyspace.Enabled && int(k.ID) != by {
				s.t.Fatalf("keyspace %d is served with the key %q of %d", k.ID, key, by)
			}
		}
	}
	for key, id := range s.written {
		if _, has := s.rows[key]; !has && !s.dropped[id] {
			s.t.Fatalf("the key %q of keyspace %d is lost", key, id)
		}
	}
	x, err := s.keeper.Index()
	for id, k := range s.confirmed {
		if err == nil && !s.dropped[id] && (x.Named(k.Name) == nil || x.Named(k.Name).State != keyspace.Enabled) {
			s.t.Fatalf("keyspace %s is lost", k.Name)
		}
	}
}

// finish ends the faults. Everything that has begun must then end.
func (s *simulation) finish() {
	s.disk.loseAnswer = false
	for i := range s.stores {
		s.stores[i].cut = false
	}
	s.settle()
	for len(s.delayed) > 0 {
		s.runOne(&s.delayed)
	}
	s.settle()
	s.check()
	x := s.index()
	require.Empty(s.t, s.keeper.Unconfirmed(x.Revision))
	for _, k := range x.Keyspaces {
		require.Contains(s.t, []keyspace.State{keyspace.Enabled, keyspace.Tombstone}, k.State, s.keeper.Waits(k.ID))
	}
	for _, r := range s.regions {
		_, within := x.OfRegion(r.StartKey, r.EndKey)
		_, decodes := mvcc.DecodeKey(r.StartKey)
		require.True(s.t, within && (decodes || len(r.StartKey) == 0), "region %v", r)
	}
}
