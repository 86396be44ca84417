package level

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/feature"
)

// store is a Gate with its data directory and its scheduler.
type store struct {
	*Gate
	marked uint64 // in the directory

	oldest  uint64 // the level of the cluster's oldest store
	cluster uint64 // the level in force at the scheduler
	log     strings.Builder
}

// newStore returns a store whose release has the level newest.
func newStore(newest, marked uint64) *store {
	s := &store{marked: marked, oldest: newest, cluster: marked}
	s.Gate = New(Options{
		Marked: marked,
		Mark:   func(level uint64) error { s.marked = level; return nil },
		Raise: func(_ context.Context, wanted uint64) (uint64, error) {
			if wanted <= s.oldest {
				s.cluster = max(s.cluster, wanted)
			}
			return s.cluster, nil
		},
		Logger: slog.New(slog.NewTextHandler(&s.log, nil)),
	})
	s.newest = newest
	return s
}

// reach calls Reach until the scheduler has been asked some times, and reports whether it has succeeded.
func (s *store) reach(t *testing.T, level uint64, requests int) bool {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	raise := s.o.Raise
	defer func() { s.o.Raise = raise }()
	s.o.Raise = func(ctx context.Context, wanted uint64) (uint64, error) {
		if requests--; requests == 0 {
			cancel()
		}
		return raise(ctx, wanted)
	}
	return s.Reach(ctx, level) == nil
}

func TestFloorIsRequestedUntilItIsGranted(t *testing.T) {
	s := newStore(feature.Newest, 5)
	s.oldest = feature.Floor - 1
	require.False(t, s.reach(t, feature.Floor, 3))
	require.False(t, s.AtFloor())
	require.EqualValues(t, 5, s.marked)

	s.oldest = feature.Newest
	require.True(t, s.reach(t, feature.Floor, 1))
	require.True(t, s.AtFloor())
	require.EqualValues(t, feature.Floor, s.cluster, "a later level rises only on request")
	require.EqualValues(t, feature.Floor, s.marked)
	s.AwaitFloor(t.Context())
}

func TestStoreAtTheFloorAsksForNothing(t *testing.T) {
	s := newStore(feature.Newest, feature.Floor)
	s.o.Raise = nil
	require.NoError(t, s.Reach(t.Context(), feature.Floor))
	s.AwaitFloor(t.Context())
}

func TestLevelThatIsHeldBackDoesNotAffectTheFloor(t *testing.T) {
	s := newStore(feature.Newest, feature.Floor)
	s.oldest = feature.Floor
	require.False(t, s.reach(t, feature.Newest, 1))
	require.True(t, s.AtFloor())

	s.oldest = feature.Newest
	require.True(t, s.reach(t, feature.Newest, 1))
	require.EqualValues(t, feature.Newest, s.marked)
}

func TestStoreAdoptsTheClustersLevelAsFarAsItKnowsIt(t *testing.T) {
	for _, newest := range []uint64{feature.Floor, feature.Newest} {
		s := newStore(newest, 0)
		s.cluster = feature.Newest
		require.True(t, s.reach(t, feature.Floor, 1))
		require.Equal(t, newest, s.marked)
	}
}

func TestWarningSaysWhatToDo(t *testing.T) {
	s := newStore(feature.Newest, 0)
	s.warn(feature.Floor, nil)
	require.Contains(t, s.log.String(), feature.TooOld)

	s = newStore(feature.Newest, feature.Floor)
	s.warn(feature.Newest, nil)
	require.Contains(t, s.log.String(), "upgrade the schedulers and the stores that flotilla status names")
}
