package backup

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/s3test"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/testcluster"
)

func (f *follower) awaitNote(text string) {
	f.t.Helper()
	wait.Until(f.t, fmt.Sprintf("a remark has %q", text), func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return strings.Contains(f.notes.String(), text)
	})
}

func (f *follower) awaitSuccessor(of Added) Added {
	f.t.Helper()
	return f.await(func(a Added) bool { return a.Backup.Timestamp > of.Backup.Timestamp && a.Layer > 0 })
}

func (f *follower) awaitEnd() error {
	f.t.Helper()
	select {
	case <-f.ended:
	case <-time.After(time.Minute):
		f.t.Fatal("the job still runs")
	}
	return f.err
}

// reported returns the backups that the status counts.
func (s *site) reported() health.Backups {
	var report health.Report
	_, err := s.api().Health(s.t.Context(), &report)
	require.NoError(s.t, err)
	return report.Backups
}

func (s *site) allHolds() map[string]uint64 {
	holds, err := s.conn.Holds(s.t.Context())
	require.NoError(s.t, err)
	return holds
}

// rewindHolds leaves the holds as they would be on disks that were copied after a layer.
func (s *site) rewindHolds(to Added) {
	s.conn.Release(s.t.Context(), fullHoldName(to.Backup.ID))
	_, err := s.conn.Scheduler.UpdateServiceSafePoint(s.t.Context(), to.Hold, to.Timestamp, time.Hour)
	require.NoError(s.t, err)
}

func removeFiles(t *testing.T, pattern ...string) {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(pattern...))
	require.NotEmpty(t, names)
	for _, name := range names {
		require.NoError(t, os.RemoveAll(name))
	}
}

func TestFollowNoticesRawKeys(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	s.add("shop", "")
	f := s.follow(dir, ChainOptions{})
	f.reach(f.reach(0).Timestamp + 1)
	s.in("shop", keyspace.Raw).write(row("order", "paid"))
	written := s.now()
	f.awaitNote(`has those of the keyspace "shop" only as of`)
	f.reach(s.now())
	wait.Until(t, "the partial backup is reported again", func() bool { return s.reported().Partial != nil })
	f.stop()
	require.False(t, s.reported().Whole.Time.After(timeOf(written)))

	o := RestoreOptions{FromKeyspace: "shop", Keyspace: keyspace.DefaultName}
	_, err := s.restore(dir, o)
	require.ErrorContains(t, err, "raw keys of keyspaces have no history")
	o.AtTimestamp = written // the job had not found the key yet
	_, err = s.restore(dir, o)
	require.ErrorContains(t, err, "raw keys of keyspaces have no history")
	o.OldRawKeys = true
	s.mustRestore(dir, o)
}

func TestFollowReplacesAChainThatHasLostFiles(t *testing.T) {
	t.Parallel()
	for _, lost := range []string{manifestName, "rows-*", layer.Name(1), "changes-*", ""} {
		t.Run(cmp.Or(lost, "all"), func(t *testing.T) {
			t.Parallel()
			s, dir := newSite(t, true), t.TempDir()
			s.write(row("k/a", "1"))
			s.increment(dir, ofPrefix("k/"), 0)
			s.write(row("k/b", "2"))
			s.increment(dir, ofPrefix("k/"), 1)
			f := s.followEvery(time.Hour, dir, ofPrefix("k/"))
			old := f.reach(0)

			removeFiles(t, dir, old.Backup.ID, lost)
			f.awaitSuccessor(old)
			f.awaitNote("is missing")
			wait.Until(t, "the old chain's hold is gone", func() bool { return heldAt(s.allHolds(), old.Backup.ID) == 0 })
			s.requireRestores(dir, "k/", RestoreOptions{}, s.rows("k/")...)
		})
	}
}

func TestFollowNoticesOlderDisks(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	s.write(row("k/a", "1"))
	f := s.followEvery(time.Hour, dir, ofPrefix("k/"))
	last := f.reach(f.reach(0).Timestamp + 1)

	// The lost change is only in the open layer.
	s.write(row("k/a", "lost"))
	wait.Until(t, "the hold of the last layer is gone", func() bool {
		if s.allHolds()[last.Hold] == 0 {
			return true
		}
		s.conn.Release(t.Context(), fullHoldName(last.Backup.ID))
		return false
	})
	f.awaitNote("older disks")
	f.awaitSuccessor(last)
}

func TestAKilledRunIsNotTakenForOlderDisks(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a", "1"))
	s.increment(dir, o, 0)
	s.Advance(time.Hour)

	j, c := s.openChain(dir, o)
	b, err := c.confirm(t.Context(), client.Timestamp(s.now()))
	require.NoError(t, err)
	require.NoError(t, c.commit(t.Context(), b))
	j.close()
	second := s.increment(dir, o, 2)
	s.requireOnlyHold(second)

	s.increment(dir, o, 3)
	s.rewindHolds(second)
	s.increment(dir, o, 0)
	s.requireNote("older disks")
}

func (s *site) openChain(dir string, o ChainOptions) (*chainJob, *chainWriter) {
	o.Options = s.options
	j, err := openChainJob(s.t.Context(), s.address, dir, o)
	require.NoError(s.t, err)
	c, err := j.continued(s.t.Context())
	require.NoError(s.t, err)
	return j, c
}

func TestLostLastLayersAreReportedAndCopiedAgain(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a", "1"))
	s.increment(dir, o, 0)
	s.write(row("k/a", "2"))
	lost := s.increment(dir, o, 1)
	removeFiles(t, dir, lost.Backup.ID, "*-00000001*")
	s.increment(dir, o, 1)
	s.requireNote("has lost its last layers")
	s.requireRestores(dir, "k/", RestoreOptions{AtTimestamp: lost.Timestamp}, row("k/a", "2"))
}

func TestFollowWritesWhatItHasWhenTheClusterIsLost(t *testing.T) {
	t.Parallel()
	for _, cause := range []string{"timer", "stop"} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			s, to, dir := newSite(t, true), newSite(t, true), t.TempDir()
			s.write(row("k/a", "1"))
			s.increment(dir, ChainOptions{}, 0)
			j, c := s.openChain(dir, ChainOptions{})
			defer j.close()
			j.follower = "test"
			l := &layerLoop{chainWriter: c, interval: time.Hour, durable: func(bool) {}}
			await := func(holds func() bool) {
				wait.Until(t, "the job has come far enough", func() bool {
					l.mu.Lock()
					defer l.mu.Unlock()
					return holds()
				})
			}
			ctx, stop := context.WithCancel(t.Context())
			var running sync.WaitGroup
			running.Go(func() { _ = l.run(ctx) })
			defer running.Wait()
			defer stop()

			await(func() bool { return l.layers.Last.Number == 1 })
			s.write(row("k/a", "2"))
			await(func() bool { return l.lastChange > 0 && l.confirmed.mark >= l.lastChange })
			s.Kill(1)
			if cause == "stop" {
				s.Kill(testcluster.Scheduler)
				stop()
				running.Wait()
			} else {
				await(func() bool {
					l.interval = 0
					return l.layers.Last.Number > 1
				})
			}
			to.requireRestores(dir, "k/", RestoreOptions{}, row("k/a", "2"))
		})
	}
}

func TestALayerDoesNotEndBetweenAResetAndItsContents(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a", "1"))
	s.increment(dir, o, 0)

	ctx := t.Context()
	j, c := s.openChain(dir, o)
	l := &layerLoop{chainWriter: c, mark: client.Timestamp(s.now()), durable: func(bool) {}, added: func() {}}
	require.NoError(t, l.beginReset(ctx, ctx))
	require.NoError(t, l.add(ctx, layer.Change{Kind: layer.Reset, Time: uint64(l.mark) + 1, Key: []byte("k/"), Value: []byte("k0")}))
	require.NoError(t, l.step(ctx, ctx))
	require.NoError(t, l.addLastLayer(ctx))
	j.close()

	_, err := s.tryIncrement(dir, o)
	require.NoError(t, err)
	s.requireRestores(dir, "k/", RestoreOptions{}, row("k/a", "1"))
}

// It is not parallel, because it sets the environment.
func TestFailedLayersLeaveNoFiles(t *testing.T) {
	s, service, o := newSite(t, true), s3test.Start(t), ChainOptions{}
	service.Setenv(t)
	_, o.Recipients = newKey(t)
	s.add("shop", "")
	s.increment(service.URL, o, 0)
	s.write(row("k/a", "1"))

	var failures atomic.Int32
	service.Inject(func(r *http.Request) s3test.Fault {
		if r.Method != http.MethodPut || !strings.Contains(r.URL.Path, "catalog-") { // it follows the changes
			return nil
		}
		failures.Add(1)
		return s3test.Reject(http.StatusBadRequest, "QuotaExceeded")
	})
	_, err := s.tryIncrement(service.URL, o)
	require.Error(t, err)
	require.Zero(t, lastEntry(t, service.URL).LayerBytes)

	f := s.follow(service.URL, o)
	wait.Until(t, "the job has failed three times", func() bool { return failures.Load() > 2 })
	f.stop()
	require.Zero(t, lastEntry(t, service.URL).LayerBytes)
}

func TestADestinationThatHasVanished(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), filepath.Join(t.TempDir(), "mount")
	s.write(row("k/a", "1"))
	strict := ChainOptions{CreateOptions: CreateOptions{Options: s.options, MustExist: true}}
	requireFailures := func(text string) {
		t.Helper()
		_, err := Create(t.Context(), s.address, dir, strict.CreateOptions)
		require.ErrorContains(t, err, text)
		_, err = s.tryIncrement(dir, strict)
		require.ErrorContains(t, err, text)
		require.Nil(t, s.reported().Whole)
	}
	requireFailures("does not exist")

	require.NoError(t, os.Mkdir(dir, 0o700))
	removeFiles(t, dir, s.create(dir, strict.CreateOptions).ID)
	requireFailures("have vanished")
	s.create(dir, CreateOptions{})
	s.requireNote("warning: the earlier backups have vanished")

	f := s.followEvery(time.Hour, dir, strict)
	f.reach(f.reach(0).Timestamp + 1)
	removeFiles(t, dir)
	require.ErrorContains(t, f.awaitEnd(), "does not exist")
	require.NoDirExists(t, dir)
	require.Nil(t, s.reported().Whole)
}

func TestAStrayBackupDoesNotStandForAMount(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), filepath.Join(t.TempDir(), "mount")
	s.write(row("k/a", "1"))
	s.create(dir, CreateOptions{})
	require.NoError(t, os.Rename(dir, dir+"-local"))
	s.create(dir, CreateOptions{})
	strict := CreateOptions{MustExist: true}
	removeFiles(t, dir, s.create(dir, strict).ID)
	s.create(dir, strict) // one lost backup is not all

	s.during("copying", 0, func() {
		require.NoError(t, os.Rename(dir, dir+"-remote"))
		require.NoError(t, os.Rename(dir+"-local", dir))
	})
	strict.Options = s.options
	_, err := Create(t.Context(), s.address, dir, strict)
	require.ErrorContains(t, err, "have vanished")
}

func TestAChainOutlastsAFileThatComesBack(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a", "1"))
	first := s.increment(dir, o, 0)
	rows, _ := filepath.Glob(filepath.Join(dir, "*", "rows-*"))
	data, err := os.ReadFile(rows[0])
	require.NoError(t, err)

	f := s.followEvery(time.Hour, dir, o)
	f.reach(0)
	func() {
		f.mu.Lock() // the job waits at its remark
		defer f.mu.Unlock()
		removeFiles(t, rows[0])
		wait.Until(t, "the report of the partial backup is withdrawn", func() bool { return s.reported().Partial == nil })
		require.NoError(t, os.WriteFile(rows[0], data, 0o600))
	}()
	wait.Until(t, "the partial backup is reported again", func() bool { return s.reported().Partial != nil })
	require.Equal(t, first.Backup.ID, s.reported().Partial.ID)
	f.stop()

	data[len(data)/2]++
	require.NoError(t, os.WriteFile(rows[0], data, 0o600))
	s.increment(dir, o, 0)
	s.requireNote("wrong checksum")
}
