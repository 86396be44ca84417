package backup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

func missingOf(r Restored) (ranges []string) {
	for _, m := range r.Missing {
		ranges = append(ranges, m.Keyspace+"["+string(m.From)+","+string(m.To)+")")
	}
	return ranges
}

func TestAGapCoversOnlyTheDeletedKeysBeforeTheirDeletion(t *testing.T) {
	t.Parallel()
	s, dir, late, o := newSite(t, true), t.TempDir(), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a", "1"), row("k/c", "1"), row("k/e", "1"))
	s.increment(dir, o, 0)
	s.increment(late, o, 0)

	s.write(row("k/c", "2"))
	first := s.now()
	s.destroy("k/a")
	s.write(row("k/a", "new"))
	second := s.now()
	s.remove("k/c")
	s.destroy("k/e")
	s.split("k/e5")
	s.increment(dir, o, 1)

	s.requireRestores(dir, "k/c", RestoreOptions{AtTimestamp: first}, row("k/c", "2"))
	s.requireRestores(dir, "k/a", RestoreOptions{AtTimestamp: second}, row("k/a", "new"))
	s.requireGap(dir, RestoreOptions{AtTimestamp: first, Prefix: []byte("k/a"), ToPrefix: []byte("gap/")})
	s.requireGap(dir, RestoreOptions{AtTimestamp: second, Prefix: []byte("k/e"), ToPrefix: []byte("gap/")})

	r := s.requireRestores(dir, "k/", RestoreOptions{AtTimestamp: first, AllowGaps: true}, row("k/c", "2"))
	require.Equal(t, []string{"[k/a,k/b)", "[k/e,k/f)"}, missingOf(r))
	r = s.requireRestores(dir, "k/", RestoreOptions{AtTimestamp: second, AllowGaps: true}, row("k/a", "new"), row("k/c", "2"))
	require.Equal(t, []string{"[k/e,k/f)"}, missingOf(r))

	// A store that has restarted knows only the regions. The neighbours are still in the layer.
	s.Kill(1)
	s.Restart(1)
	s.increment(late, o, 1)
	r = s.requireRestores(late, "k/", RestoreOptions{AtTimestamp: first, AllowGaps: true}, row("k/c", "2"))
	require.Equal(t, []string{"[k/,k0)"}, missingOf(r))
}

// goldenGaps was written once. Every later release must restore it.
const goldenGaps = "testdata/format3-gaps"

// writeChainWithGaps deletes two ranges during the full backup, and drops two keyspaces an hour
// apart during one layer. The name of the first is used again.
func writeChainWithGaps(t *testing.T, dir string) {
	s := newSite(t, true)
	s.write(row("a", "1"), row("c", "1"), row("e", "1"), row("v/1", "1"))
	s.add("volume", "v/")
	s.add("shop", "")
	s.in("shop", keyspace.Txn).write(row("s", "1"))
	s.during("copying", 0, func() {
		s.destroy("a")
		s.destroy("e")
	})
	s.increment(dir, ChainOptions{}, 1)

	s.dropNow("volume")
	s.add("volume", "v/")
	s.write(row("v/2", "new"))
	s.Advance(time.Hour)
	s.dropNow("shop")
	s.Advance(time.Hour)
	s.remove("c")
	s.increment(dir, ChainOptions{}, 2)
}

func TestGapsOfAFullBackupAndOfDrops(t *testing.T) {
	t.Parallel()
	if *writeGolden {
		writeChainWithGaps(t, goldenGaps)
	}
	fresh := t.TempDir()
	writeChainWithGaps(t, fresh)

	for _, dir := range []string{fresh, goldenGaps} {
		to, e := newSite(t, true), lastEntry(t, dir)
		want := []bulk.Row{row("c", "1"), row("v/2", "new")}

		between := RestoreOptions{AtTimestamp: uint64(client.TimestampOf(e.Time.Add(30 * time.Minute))), AllowFuture: true}
		to.requireGap(dir, between)
		between.AllowGaps = true
		require.Equal(t, []string{"shop[,)"}, missingOf(to.mustRestore(dir, between)))
		to.in("", keyspace.Txn).requireRows("", want)
		to.in("shop", keyspace.Txn).requireRows("", nil)

		to = newSite(t, true)
		after := RestoreOptions{AtTimestamp: uint64(client.TimestampOf(e.Time.Add(90 * time.Minute))), AllowFuture: true}
		require.NotZero(t, after.moment().in(e), "the listing lacks that time")
		require.Equal(t, []string{"DEFAULT", "volume"}, to.mustRestore(dir, after).Keyspaces)
		to.in("", keyspace.Txn).requireRows("", want)

		start := RestoreOptions{AtTimestamp: e.Timestamp, AllowFuture: true}
		to.requireRestores(dir, "c", start, row("c", "1"))
		start.AllowGaps = true
		require.Equal(t, []string{"[a,b)", "[e,f)"}, missingOf(to.requireRestores(dir, "", start, row("c", "1"), row("v/1", "1"))))
	}
}
