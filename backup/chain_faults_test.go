package backup

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

func TestPruneKeepsTheChainWithTheLatestData(t *testing.T) {
	t.Parallel()
	day := func(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }
	entry := func(id string, from, to int) Entry {
		p := Period{day(from), day(to), uint64(client.TimestampOf(day(from))), uint64(client.TimestampOf(day(to)))}
		e := Entry{Info: Info{ID: id, Kind: kind.Transactional, Chain: to > from, Time: p.From, Timestamp: p.FromTimestamp}, State: Complete}
		e.Restorable, e.survey.End = []Period{p}, p.ToTimestamp
		return e
	}
	chain := entry("chain", 1, 6)
	for _, chain.State = range []State{Complete, Unusable} {
		require.Empty(t, idsOf(old([]Entry{chain, entry("plain", 2, 2)}, 1, day(20))))
		require.Equal(t, []string{"chain"}, idsOf(old([]Entry{chain, entry("plain", 7, 7)}, 1, day(20))))
	}
}

func TestDisksFromBeforeTheLastIncrementalBackupBeginANewChain(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a", "1"))
	first := s.increment(dir, o, 0)
	s.Advance(time.Hour)
	s.increment(dir, o, 1)
	_, err := s.conn.Scheduler.UpdateServiceSafePoint(t.Context(), first.Hold, first.Timestamp, time.Hour)
	require.NoError(t, err)
	s.requireOnlyHold(s.increment(dir, o, 0))
	s.requireNote("older disks")
}

func TestRetriesDoNotKeepAChainsFullBackupAlive(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(sample("k/", 2000)...)
	// interrupt returns the time from which the next run counts HoldFor.
	interrupt := func(bytes uint64) time.Time {
		var stopping context.Context
		stopping, o.Options = s.stoppingAt("copying", bytes)
		_, err := CreateIncremental(stopping, s.address, dir, o)
		require.ErrorIs(t, err, context.Canceled)
		c, err := openCreation(t.Context(), s.address, dir, o.CreateOptions, true)
		require.NoError(t, err)
		defer c.close()
		records, err := c.journal.Records()
		require.NoError(t, err)
		return records[len(records)-1].Written
	}
	require.Equal(t, interrupt(200<<10), interrupt(0))
	require.EqualValues(t, 2000, s.increment(dir, o, 0).Changes)
}

func TestANewChainDoesNotWaitForEver(t *testing.T) {
	t.Parallel()
	s, o := newSite(t, true), ofPrefix("k/")
	s.write(row("k/a", "1"))
	s.Kill(1)
	o.HoldFor = time.Nanosecond
	_, err := s.tryIncrement(t.TempDir(), o)
	require.ErrorContains(t, err, "the stores have sent nothing")
	s.requireNote("is waiting for the stores")
}

func TestTheRestoreOfADamagedChainNamesItsLastIntactTime(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a", "1"))
	first := s.increment(dir, o, 0)
	require.NoError(t, os.WriteFile(filepath.Join(dir, first.Backup.ID, layer.Name(1)), nil, 0o600))
	_, err := s.restore(dir, RestoreOptions{ToPrefix: []byte("z/")})
	require.ErrorContains(t, err, layer.Name(1))
	s.requireNote("is intact up to " + showTime(first.Timestamp))
}

func TestAClockTimeIsNotRestoredAfterTheTimestampsHaveJumped(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a", "1"))
	s.increment(dir, o, 0)
	s.Advance(time.Hour)
	s.write(row("k/a", "2"))
	written := s.now()
	s.increment(dir, o, 1)

	_, err := s.restore(dir, RestoreOptions{At: time.Now(), ToPrefix: []byte("z/")})
	require.ErrorContains(t, err, "may select the wrong moment")
	s.requireRestores(dir, "k/", RestoreOptions{AtTimestamp: written}, row("k/a", "2"))
}
