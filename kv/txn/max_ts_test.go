package txn_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// earlyTime is the timestamp of a client whose clock is ahead.
const earlyTime = 1000

func catalogOf(prefixes ...string) *keyspace.Index {
	c := &keyspace.Catalog{Kind: kind.Transactional}
	for _, prefix := range prefixes {
		c.Keyspaces = append(c.Keyspaces, keyspace.Keyspace{Prefix: []byte(prefix), State: keyspace.Enabled})
	}
	return keyspace.NewIndex(c)
}

// sharedStore is a store with the keyspaces a, b, c and d. It accepts every timestamp.
type sharedStore struct {
	*store
	closedtime.Replicas
	t  *testing.T
	kv *txn.KV

	catalog      *keyspace.Index
	afterCatalog func() // if not nil, it runs whenever the store has fetched the catalog
	lagging      bool   // Options.Region knows no region
	start        uint64 // of the last transaction
}

func newSharedStore(t *testing.T, splits ...string) *sharedStore {
	s := &sharedStore{store: newStore(t, 1000), t: t, catalog: catalogOf("a", "b", "c", "d")}
	for _, key := range splits {
		s.split([]byte(key))
	}
	s.kv = txn.New(s.store, txn.Options{
		Locks: s.locks, Region: s.regionOf, Closed: &closedtime.Options{Replicas: s, Context: t.Context()},
		Catalog: func() *keyspace.Index {
			catalog := s.catalog
			if s.afterCatalog != nil {
				s.afterCatalog()
			}
			return catalog
		},
	})
	return s
}

func (s *sharedStore) regionOf(id uint64) *metapb.Region {
	for _, r := range s.regions {
		if r.Id == id && !s.lagging {
			return r
		}
	}
	return nil
}

func (s *sharedStore) Progress(uint64) (region.Progress, bool) {
	return region.Progress{Applied: 1}, true
}

func (s *sharedStore) Leased(id uint64) (*metapb.Region, uint64) { return s.regionOf(id), 1 }

func (s *sharedStore) readEarly(key string) {
	_, _, err := s.kv.Get(s.t.Context(), s.one([]byte(key)), txn.Read{At: earlyTime}, []byte(key))
	require.NoError(s.t, err)
}

// ask puts a follower's question about all keys, and reports whether the store has answered it.
func (s *sharedStore) ask(ref region.Ref, wait bool) bool {
	q := &closedpb.Question{RegionId: ref.Region, Version: ref.Epoch.Version, Time: earlyTime}
	response, err := s.kv.Closed().Ask(s.t.Context(), &closedpb.AskRequest{Questions: []*closedpb.Question{q}, Wait: wait})
	require.NoError(s.t, err)
	return response.Indexes[0] != 0
}

// raised commits a new key under each prefix, and returns the prefixes whose commits follow earlyTime.
func (s *sharedStore) raised(prefixes ...string) (found []string) {
	for _, prefix := range prefixes {
		s.start++
		key := fmt.Sprint(prefix, "/", s.start)
		commit, err := s.kv.Prewrite(s.t.Context(), s.one([]byte(key)), oneRound(percolator.OnePhase, s.start, key))
		require.NoError(s.t, err)
		if commit > earlyTime {
			found = append(found, prefix)
		}
	}
	return found
}

// earlyReads are all requests that count as a read. Those with a range leave it unbounded, and the
// others name the key b1.
func earlyReads() map[string]func(s *sharedStore, ref region.Ref) error {
	ctx, key, read := context.Background(), []byte("b1"), txn.Read{At: earlyTime}
	status := func(c percolator.CheckStatus) func(*sharedStore, region.Ref) error {
		c.Primary, c.RollbackIfNotExist = key, true
		return func(s *sharedStore, ref region.Ref) error {
			_, err := s.kv.CheckStatus(ctx, ref, c)
			return err
		}
	}
	question := func(wait bool) func(*sharedStore, region.Ref) error {
		return func(s *sharedStore, ref region.Ref) error {
			if !s.ask(ref, wait) {
				return &region.StaleCommand{Region: ref.Region}
			}
			return nil
		}
	}
	return map[string]func(*sharedStore, region.Ref) error{
		"get": func(s *sharedStore, ref region.Ref) error {
			_, _, err := s.kv.Get(ctx, ref, read, key)
			return err
		},
		"batch get": func(s *sharedStore, ref region.Ref) error {
			_, err := s.kv.BatchGet(ctx, ref, read, [][]byte{key})
			return err
		},
		"scan": func(s *sharedStore, ref region.Ref) error {
			_, err := s.kv.Scan(ctx, ref, read, txn.Scan{Start: key, Limit: 9})
			return err
		},
		"reverse scan": func(s *sharedStore, ref region.Ref) error {
			_, err := s.kv.Scan(ctx, ref, read, txn.Scan{Start: key, Reverse: true, Limit: 9})
			return err
		},
		"lock scan": func(s *sharedStore, ref region.Ref) error {
			_, err := s.kv.ScanLocks(ctx, ref, earlyTime, nil, nil, 0)
			return err
		},
		"question":            question(false),
		"question that waits": question(true),
		"status: start":       status(percolator.CheckStatus{Start: earlyTime}),
		"status: caller":      status(percolator.CheckStatus{Start: 100, Caller: earlyTime}),
		"status: now":         status(percolator.CheckStatus{Start: 100, Now: earlyTime}),
		"secondaries": func(s *sharedStore, ref region.Ref) error {
			_, err := s.kv.CheckSecondaries(ctx, ref, earlyTime, [][]byte{key})
			return err
		},
		"pessimistic lock": func(s *sharedStore, ref region.Ref) error {
			_, err := s.kv.PessimisticLock(ctx, ref, percolator.PessimisticLock{Start: 100, ForUpdate: earlyTime, Primary: key, Keys: []percolator.LockKey{{Key: key}}})
			return err
		},
		"check of existence": func(s *sharedStore, ref region.Ref) error {
			return errOf(s.kv.Prewrite(ctx, ref, percolator.Prewrite{Start: earlyTime, Primary: key, Mutations: []percolator.Mutation{{Op: percolator.CheckNotExists, Key: key}}}))
		},
	}
}

func TestMaxTSRisesOnlyInTheKeyspacesOfTheRegion(t *testing.T) {
	for name, read := range earlyReads() {
		t.Run(name+"/one keyspace", func(t *testing.T) {
			s := newSharedStore(t, "b", "c", "d")
			require.NoError(t, read(s, s.one([]byte("b"))))
			require.Equal(t, []string{"b"}, s.raised("a", "b", "c", "d"))
		})
		t.Run(name+"/two keyspaces, and a later split", func(t *testing.T) {
			s := newSharedStore(t, "b", "d")
			require.NoError(t, read(s, s.one([]byte("b"))))
			s.split([]byte("c"))
			require.Equal(t, []string{"b", "c"}, s.raised("a", "b", "c", "d"))
		})
		t.Run(name+"/key of another keyspace", func(t *testing.T) {
			s := newSharedStore(t, "b", "c", "d")
			_ = read(s, s.one([]byte("d"))) // fails if it names the key
			require.Empty(t, s.raised("a", "b", "c"))
		})
		t.Run(name+"/outdated version", func(t *testing.T) {
			s := newSharedStore(t)
			outdated := s.one([]byte("b"))
			s.split([]byte("c"))
			require.Error(t, read(s, outdated))
			require.Empty(t, s.raised("a", "b", "c", "d"))
		})
	}
}

func TestMaxTSRisesInARegionThatHasJustChanged(t *testing.T) {
	s := newSharedStore(t, "b", "c")
	s.lagging = true
	s.readEarly("b1")
	require.Equal(t, []string{"b"}, s.raised("a", "b", "c"))
}

func TestMaxTSOfAMergedRegionIsTheLargestOfItsKeyspaces(t *testing.T) {
	s := newSharedStore(t, "b", "c")
	s.readEarly("b1")
	s.merge([]byte("b"))
	require.Equal(t, []string{"b"}, s.raised("b", "c"))
}

func TestMaxTSFollowsTheCatalog(t *testing.T) {
	for name, c := range map[string]struct {
		before, after *keyspace.Index
		want          []string
	}{
		"no change":             {catalogOf("b", "d"), catalogOf("b", "d"), []string{"b"}},
		"another is created":    {catalogOf("b"), catalogOf("a", "b", "d"), []string{"b"}},
		"the read's is learned": {catalogOf("d"), catalogOf("b", "d"), []string{"a", "b", "c"}},
		"the read's is dropped": {catalogOf("b", "d"), catalogOf("d"), []string{"a", "b", "c"}},
		"the first is created":  {catalogOf(), catalogOf("b"), []string{"a", "b", "c", "d"}},
		"the catalog arrives":   {nil, catalogOf("b"), []string{"a", "b", "c", "d"}},
		"the catalog is lost":   {catalogOf("b"), nil, []string{"a", "b", "c", "d"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSharedStore(t, "b", "c", "d")
			s.catalog = c.before
			s.readEarly("b1")
			s.catalog = c.after
			require.Equal(t, c.want, s.raised("a", "b", "c", "d"))
		})
	}
}

// Another request installs a new catalog just after a read has fetched the old catalog.
func TestMaxTSKeepsAReadDuringAChangeOfTheCatalog(t *testing.T) {
	for fetch := 1; ; fetch++ {
		s := newSharedStore(t, "b", "c")
		require.Empty(t, s.raised("b"))

		fetches := 0
		s.afterCatalog = func() {
			if fetches++; fetches == fetch {
				s.catalog = catalogOf("b", "c")
				require.Empty(t, s.raised("c"))
			}
		}
		s.readEarly("b1")
		s.afterCatalog = nil
		require.Equal(t, []string{"b"}, s.raised("b", "c"), "fetch %d", fetch)
		if fetches < fetch {
			return
		}
	}
}

// A reset time follows max_ts, and rejects the transactions that began before it.
func TestMaxTSReachesNoOtherKeyspaceByARangeDeletion(t *testing.T) {
	s := newSharedStore(t, "b", "c")
	require.Empty(t, s.raised("b"))
	s.readEarly("b1")
	ref := s.one([]byte("b"))
	require.NoError(t, s.kv.DeleteRange(t.Context(), ref, []byte("b"), []byte("c")))

	require.Empty(t, s.raised("a", "c"))
	require.ErrorContains(t, errOf(s.kv.Prewrite(t.Context(), ref, write(earlyTime, "b2"))), "write conflict")
}
