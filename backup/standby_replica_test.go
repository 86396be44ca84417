package backup

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// withhold removes the files of a chain that match, as if they had not been replicated yet.
func withhold(t *testing.T, dir, chain string, patterns ...string) (deliver func()) {
	t.Helper()
	contents := make(map[string][]byte)
	for _, pattern := range patterns {
		paths, err := filepath.Glob(filepath.Join(dir, chain, pattern))
		require.NoError(t, err)
		require.NotEmpty(t, paths, pattern)
		for _, path := range paths {
			contents[path], err = os.ReadFile(path)
			require.NoError(t, err)
			require.NoError(t, os.Remove(path))
		}
	}

	return func() {
		for path, data := range contents {
			require.NoError(t, os.WriteFile(path, data, 0o600))
		}
	}
}

// addLayers adds the layers first to last, each with a change, and returns the last.
func (s *site) addLayers(dir string, first, last int) (added Added) {
	for number := first; number <= last; number++ {
		s.write(row("k", fmt.Sprint(number)))
		added = s.increment(dir, ChainOptions{}, number)
	}
	return added
}

// awaitObstacle returns the problem that the follower reports once a file has been missing for a while.
func (j *steppedJob) awaitObstacle() string {
	j.t.Helper()
	var err error
	wait.Until(j.t, "the follower has a problem", func() bool {
		err = j.catchUp()
		return err != nil
	})
	require.ErrorIs(j.t, err, errGap)
	return withAdvice(err)
}

func TestAStandbyFollowsAReplicatedBucket(t *testing.T) {
	t.Parallel()
	source, copied, dir := newSite(t, true), newSite(t, true), t.TempDir()
	source.write(row("k", "first"))
	chain := source.increment(dir, ChainOptions{}, 0).Backup.ID
	source.addLayers(dir, 1, 3)
	source.add("shop", "")
	source.addLayers(dir, 4, 8)
	j := copied.stepped(dir, StandbyOptions{})

	obstacles := []struct {
		before  int
		deliver func()
	}{
		{2, withhold(t, dir, chain, "changes-00000002-*")},
		{3, withhold(t, dir, chain, "layer-00000003")},
		{4, withhold(t, dir, chain, "catalog-00000004-*")},
		{6, withhold(t, dir, chain, "*-00000006*", "*-00000007*")},
	}
	for _, o := range obstacles {
		if from := copied.catalog().Standby.Reached; from.IsSet() {
			end, obstacle, err := j.source.wholeEnd(t.Context(), from)
			require.NoError(t, err)
			require.ErrorIs(t, obstacle, errGap)
			require.Equal(t, o.before-1, end.to.Layer)
		}

		problem := j.awaitObstacle()
		require.Regexp(t, fmt.Sprintf(`%08d\S* is missing`, o.before), problem)
		require.NotContains(t, problem, "reload")
		reached := copied.catalog().Standby.Reached
		require.Equal(t, o.before-1, reached.Layer)
		copied.requireContentsOf(source, reached.At)
		o.deliver()
	}

	require.NoError(t, j.catchUp())
	copied.requireContentsOf(source, 0)
	reached := copied.catalog().Standby.Reached
	end, obstacle, err := j.source.wholeEnd(t.Context(), reached)
	require.True(t, end == nil && obstacle == nil && err == nil, "%v, %v", obstacle, err)

	_, _, err = copied.stepped(t.TempDir(), StandbyOptions{}).source.wholeEnd(t.Context(), reached)
	require.Error(t, err, "the URL is wrong")

	// The next chain's layers arrive before its manifest.
	next := source.increment(dir, ChainOptions{FullEvery: 1}, 0).Backup.ID
	source.addLayers(dir, 1, 1)
	deliver := withhold(t, dir, next, manifestName)
	require.Contains(t, j.awaitObstacle(), next+"/manifest is missing")
	deliver()
	require.NoError(t, j.catchUp())
	copied.requireContentsOf(source, 0)
}

func TestAStandbyStopsBeforeALaterFormatAndCanBePromoted(t *testing.T) {
	t.Parallel()
	source, copied, dir, j := newPair(t)
	known := source.addLayers(dir, 1, 1)
	source.addLayers(dir, 2, 2)
	next := source.increment(dir, ChainOptions{FullEvery: 1}, 0).Backup.ID

	for _, path := range []string{filepath.Join(dir, known.Backup.ID, layer.Name(2)), filepath.Join(dir, next, manifestName)} {
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		words := bytes.SplitN(data, []byte(" "), 4)
		words[2] = fmt.Append(nil, newestFormat+1)
		require.NoError(t, os.WriteFile(path, bytes.Join(words, []byte(" ")), 0o600))
	}

	problem := j.awaitObstacle()
	require.Contains(t, problem, "an upgrade of the standby")
	require.NotContains(t, problem, "reload")

	result := copied.mustPromote(dir, PromoteOptions{})
	require.Equal(t, known.Timestamp, result.Timestamp)
	require.Contains(t, fmt.Sprint(result.Warnings), "has format")
	copied.requireContentsOf(source, known.Timestamp)
}

func TestALockedOutFollowerReportsTheNewestLayer(t *testing.T) {
	t.Parallel()
	source, copied, dir, j := newPair(t)
	reached := copied.catalog().Standby.Reached
	_, err := copied.conn.ChangeRole(t.Context(), standby.Request{Action: standby.Promote})
	require.NoError(t, err)

	requireNewest := func(end, final uint64) {
		t.Helper()
		silent := copied.role().Follower.SilentSeconds
		require.ErrorIs(t, j.catchUp(), standby.ErrPromoting)
		follower := copied.role().Follower
		require.Equal(t, [2]uint64{end, final}, [2]uint64{follower.Newest.End, follower.Newest.Final})
		require.GreaterOrEqual(t, follower.SilentSeconds, silent)
		require.Equal(t, reached, copied.catalog().Standby.Reached)
	}
	requireNewest(reached.At, 0)

	source.demote()
	requireNewest(source.increment(dir, ChainOptions{}, 1).Timestamp, source.catalog().Standby.Final)

	_, err = source.conn.ChangeRole(t.Context(), standby.Request{Action: standby.Resume})
	require.NoError(t, err)
	requireNewest(source.increment(dir, ChainOptions{}, 2).Timestamp, 0)
}

func TestANewFollowerCopiesTheCatalogInItsFirstStep(t *testing.T) {
	t.Parallel()
	source, copied, dir, j := newPair(t)
	mirrors := func(j *steppedJob, layer int) (seen bool) {
		source.increment(dir, ChainOptions{}, layer)
		j.once(standby.Mirror, func() { seen = true })
		require.NoError(t, j.catchUp())
		return seen
	}
	mirrors(j, 1)
	require.False(t, mirrors(j, 2), "the layer has no change")

	require.NoError(t, j.send(t.Context(), standby.Release, keyspace.Position{}))
	require.True(t, mirrors(copied.stepped(dir, StandbyOptions{}), 3))
}
