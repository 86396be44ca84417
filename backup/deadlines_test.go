package backup

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/bulk"
)

// farDeadline lies in 2096, and is no whole second.
const farDeadline = 4_000_000_000_123

func expiring(key string, deadline int64) bulk.Row {
	return bulk.Row{Key: []byte(key), Value: []byte("v"), Deadline: deadline}
}

func requireLayerFormat(t *testing.T, dir string, a Added, format string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, a.Backup.ID, layer.Name(a.Layer)))
	require.NoError(t, err)
	require.Equal(t, format, strings.Fields(string(text))[2])
}

func TestAChainKeepsEveryChangeOfADeadline(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(expiring("k/a", 0), expiring("other", farDeadline))
	requireLayerFormat(t, dir, s.increment(dir, o, 0), "3")
	requireLayerFormat(t, dir, s.increment(dir, o, 1), "1")

	states := make(map[uint64]bulk.Row)
	for _, deadline := range []int64{farDeadline, farDeadline + 1, 0} {
		s.write(expiring("k/a", deadline))
		states[s.now()] = expiring("k/a", deadline)
	}
	requireLayerFormat(t, dir, s.increment(dir, o, 2), "4")
	requireLayerFormat(t, dir, s.increment(dir, o, 3), "4") // a listing reads only the last one
	for at, want := range states {
		s.requireRestores(dir, "k/", RestoreOptions{AtTimestamp: at}, want)
	}

	// An expiry reaches the chain as a deletion, which NoExpiry does not undo.
	f := s.follow(dir, o)
	s.write(expiring("k/a", farDeadline))
	_, err := s.Client().Txn().PutTTL(t.Context(), []byte("k/brief"), []byte("v"), time.Millisecond)
	require.NoError(t, err)
	wait.Until(t, "the key has expired", func() bool { return len(s.rows("k/brief")) == 0 })
	f.reach(s.now())
	f.stop()
	s.requireRestores(dir, "k/", RestoreOptions{}, expiring("k/a", farDeadline))
	s.requireRestores(dir, "k/", RestoreOptions{NoExpiry: true}, expiring("k/a", 0))

	o.NewChain = true
	requireFormat(t, dir, s.increment(dir, o, 0).Backup, "4")
	removed, err := Prune(t.Context(), dir, PruneOptions{Keep: 1})
	require.NoError(t, err)
	require.Len(t, removed, 1)
	s.requireRestores(dir, "k/", RestoreOptions{}, expiring("k/a", farDeadline))
}

func TestContinuedJobsKeepDeadlines(t *testing.T) {
	t.Parallel()
	s, dir, rows := newSite(t, true), t.TempDir(), sample("k/", 1500)
	rows[0].Deadline = farDeadline // only the first run reads it
	s.write(rows...)
	s.interruptCreate(dir, CreateOptions{})
	requireFormat(t, dir, s.create(dir, CreateOptions{}), "4")
	s.requireNote("continuing backup")

	ctx, shared := s.stoppingAt("loading", 100<<10)
	_, err := Restore(ctx, s.address, dir, RestoreOptions{Options: shared, ToPrefix: []byte("r/")})
	require.ErrorIs(t, err, context.Canceled)
	_, err = s.restore(dir, RestoreOptions{ToPrefix: []byte("r/"), NoExpiry: true})
	require.ErrorContains(t, err, "an unfinished restore without --no-expiry")

	s.mustRestore(dir, RestoreOptions{ToPrefix: []byte("r/")})
	s.requireRows("r/", prefixed("r/", rows))
}

func TestTheCheckAllowsOnlyForKeysThatAreDue(t *testing.T) {
	t.Parallel()
	s, dir, deadline := newSite(t, true), t.TempDir(), time.Now().Add(time.Hour).UnixMilli()
	s.write(expiring("k/a", deadline), expiring("k/b", farDeadline))
	s.create(dir, CreateOptions{Prefix: []byte("k/")})

	restore := func(prefix string, beforeCheck func()) (Restored, error) {
		o := RestoreOptions{Options: s.options, ToPrefix: []byte(prefix)}
		o.Progress = func(p Progress) {
			if p.Step == "checking" && p.Bytes == 0 {
				beforeCheck()
			}
		}
		return Restore(t.Context(), s.address, dir, o)
	}

	spoil := func(prefix string, change func()) (Restored, error) {
		return restore(prefix, func() {
			s.bypassClaims()
			change()
		})
	}

	_, err := spoil("later/", func() { s.write(expiring("later/a", deadline+1)) })
	require.ErrorContains(t, err, "1 are foreign or changed")
	_, err = spoil("never/", func() { s.write(expiring("never/a", 0)) })
	require.ErrorContains(t, err, "1 are foreign or changed")

	// The margin of raw keys does not apply.
	s.Advance(time.Until(time.UnixMilli(deadline)) - clockMargin + time.Second)
	_, err = spoil("lost/", func() { s.remove("lost/a") })
	require.ErrorContains(t, err, "1 rows are missing")

	restored, err := restore("due/", func() {
		s.Advance(clockMargin)
		wait.Until(t, "the key has expired", func() bool { return len(s.rows("due/")) == 1 })
	})
	require.NoError(t, err)
	require.Equal(t, []uint64{1, 1}, []uint64{restored.Keys, restored.Expired})
}
