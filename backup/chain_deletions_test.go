package backup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func (s *site) requireGap(url string, o RestoreOptions) {
	s.t.Helper()
	_, err := s.restore(url, o)
	require.ErrorIs(s.t, err, ErrNotRestorable)
	require.ErrorContains(s.t, err, "was deleted with its history")
	require.Zero(s.t, o.moment().in(lastEntry(s.t, url)), "the listing offers that time")
}

func TestAKeyspaceIsDroppedDuringAChainsFullBackup(t *testing.T) {
	t.Parallel()
	s, to, dir := newSite(t, true), newSite(t, true), t.TempDir()
	s.write(row("a", "1"))
	s.add("shop", "")
	s.fill("shop", 2)
	var before uint64
	s.during("copying", 0, func() { before = s.now(); s.dropNow("shop") })
	first, err := s.tryIncrement(dir, ChainOptions{})
	require.NoError(t, err)
	s.add("brief", "") // no catalog of the chain has it
	s.fill("brief", 2)
	brief := s.now()
	s.dropNow("brief")
	s.increment(dir, ChainOptions{}, first.Layer+1)
	for _, at := range []uint64{before, first.Backup.Timestamp, brief} {
		to.requireGap(dir, RestoreOptions{AtTimestamp: at})
	}
	require.EqualValues(t, 1, to.mustRestore(dir, RestoreOptions{AtTimestamp: first.Timestamp}).Keys)
}

func TestARangeIsDeletedDuringAChainsFullBackup(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	s.write(row("k/a", "1"), row("k/n", "1"))
	s.split("k/m")
	s.during("copying", 0, func() { s.destroy("k/a") })
	first, err := s.tryIncrement(dir, ofPrefix("k/"))
	require.NoError(t, err)
	s.requireGap(dir, RestoreOptions{AtTimestamp: first.Backup.Timestamp, ToPrefix: []byte("gap/")})
	s.requireRestores(dir, "k/n", RestoreOptions{AtTimestamp: first.Backup.Timestamp}, row("k/n", "1"))
	s.requireRestores(dir, "k/", RestoreOptions{AtTimestamp: first.Timestamp}, row("k/n", "1"))
}

func TestAChainOfAPrefixHasAGapBeforeADrop(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a", "1"), row("k/v/1", "1"))
	s.add("volume", "k/v/")
	first := s.increment(dir, o, 0)
	s.write(row("k/v/1", "2"))
	before := s.now()
	s.dropNow("volume")
	s.increment(dir, o, 1)
	s.requireGap(dir, RestoreOptions{AtTimestamp: before, ToPrefix: []byte("gap/")})
	s.requireRestores(dir, "k/", RestoreOptions{AtTimestamp: first.Timestamp}, row("k/a", "1"), row("k/v/1", "1"))
	s.requireRestores(dir, "k/", RestoreOptions{}, row("k/a", "1"))
}

func TestAChainDoesNotRecordADropBeforeItsTime(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	s.write(row("a", "1"))
	s.add("shop", "")
	s.increment(dir, ChainOptions{}, 0)
	j, err := openChainJob(t.Context(), s.address, dir, ChainOptions{CreateOptions: CreateOptions{Options: s.options}})
	require.NoError(t, err)
	defer j.close()
	c, err := j.continued(t.Context())
	require.NoError(t, err)
	mark, err := c.Now(t.Context())
	require.NoError(t, err)
	s.dropNow("shop")
	require.ErrorContains(t, c.finishLayer(t.Context(), mark), "dropped after")
}

func TestPruneKeepsAChainAsLongAsItsHold(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a", "1"))
	for number, hold := range []time.Duration{100 * time.Hour, 200 * time.Hour} {
		o.HoldChainFor = hold
		last := s.increment(dir, o, number)
		s.create(dir, o.CreateOptions)
		entries, err := List(t.Context(), dir)
		require.NoError(t, err)
		require.NotContains(t, idsOf(old(entries, 1, last.Time.Add(hold-time.Hour))), last.Backup.ID)
		require.Contains(t, idsOf(old(entries, 1, last.Time.Add(hold+time.Hour))), last.Backup.ID)
	}
}
