package level

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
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

// ask does one round of Run, and returns the level that is held back.
func (s *store) ask(t *testing.T) uint64 {
	heldBack, err := s.request(t.Context())
	require.NoError(t, err)
	return heldBack
}

func TestLaterReleaseKeepsTheFeaturesOfLevel2(t *testing.T) {
	s := newStore(3, 2)
	for _, f := range []feature.Feature{feature.AsyncCommit, feature.GarbageCollection, feature.SharedProgress} {
		require.True(t, s.Has(f))
		require.True(t, s.Need(f))
	}
	require.Zero(t, s.ask(t))
	require.EqualValues(t, 2, s.cluster)
	require.False(t, s.need(3))
}

func TestOnlyTheLevelThatIsNeededIsRequested(t *testing.T) {
	s := newStore(3, 0)
	require.False(t, s.Has(feature.SharedProgress))
	require.Zero(t, s.ask(t))
	require.Zero(t, s.cluster)

	require.False(t, s.Need(feature.AsyncCommit))
	require.Zero(t, s.ask(t))
	require.True(t, s.Need(feature.AsyncCommit))
	require.EqualValues(t, 2, s.cluster)
	require.EqualValues(t, 2, s.marked)
}

func TestLevelThatIsHeldBackDoesNotHoldBackALowerOne(t *testing.T) {
	s := newStore(3, 0)
	s.oldest = 2
	require.False(t, s.Need(feature.AsyncCommit))
	require.False(t, s.need(3))
	require.EqualValues(t, 3, s.ask(t))
	require.True(t, s.Has(feature.AsyncCommit))
	require.False(t, s.need(3))
	require.EqualValues(t, 2, s.marked)

	s.oldest = 3
	require.Zero(t, s.ask(t))
	require.True(t, s.need(3))
	require.True(t, s.Need(feature.AsyncCommit))
	require.EqualValues(t, 3, s.marked)
}

func TestStoreAdoptsTheClustersLevelAsFarAsItKnowsIt(t *testing.T) {
	for _, newest := range []uint64{2, 3} {
		s := newStore(newest, 0)
		s.cluster = 3
		s.Need(feature.AsyncCommit)
		require.Zero(t, s.ask(t))
		require.Equal(t, newest, s.marked)
	}
}

func TestRunRequestsOneLevelAfterTheOther(t *testing.T) {
	s := newStore(3, 0)
	var running sync.WaitGroup
	running.Go(func() { s.Run(t.Context()) })
	t.Cleanup(running.Wait)
	for _, level := range []uint64{2, 3} {
		wait.Until(t, "the level is in force", func() bool { return s.need(level) })
		require.Equal(t, level, s.InForce())
	}
}

func TestWarningNamesOnlyWhatIsMissing(t *testing.T) {
	const advice = ": upgrade the scheduler and the stores that flotilla status names"
	s := newStore(3, 0)
	s.warn(2, nil)
	require.Contains(t, s.log.String(), "feature level is not in force, so no garbage is collected and commits take two phases"+advice)
	s = newStore(3, 2)
	s.warn(3, nil)
	require.Contains(t, s.log.String(), "feature level is not in force"+advice)
}
