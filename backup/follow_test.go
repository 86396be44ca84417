package backup

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/s3test"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// follower is a call of Follow on a machine of its own.
type follower struct {
	t     *testing.T
	stop  func()
	ended chan struct{}
	err   error

	mu    sync.Mutex
	added []Added
	notes strings.Builder
}

func (s *site) follow(url string, o ChainOptions) *follower {
	return s.followEvery(10*time.Millisecond, url, o)
}

func (s *site) followEvery(interval time.Duration, url string, o ChainOptions) *follower {
	ctx, cancel := context.WithCancel(s.t.Context())
	f := &follower{t: s.t, ended: make(chan struct{})}
	f.stop = func() {
		cancel()
		<-f.ended
	}
	o.StateDir = s.t.TempDir()
	o.Notify = func(text string) {
		f.mu.Lock()
		defer f.mu.Unlock()
		fmt.Fprintln(&f.notes, text)
	}
	s.t.Cleanup(f.stop)
	go func() {
		defer close(f.ended)
		f.err = Follow(ctx, s.address, url, FollowOptions{ChainOptions: o, Interval: interval, Added: func(a Added) {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.added = append(f.added, a)
		}})
	}()
	return f
}

func (f *follower) await(wanted func(Added) bool) (found Added) {
	f.t.Helper()
	wait.Until(f.t, "the layer is added", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return slices.ContainsFunc(f.added, func(a Added) bool { found = a; return wanted(a) })
	})
	return found
}

func (f *follower) reach(at uint64) Added {
	f.t.Helper()
	return f.await(func(a Added) bool { return a.Timestamp >= at })
}

// It is not parallel, because it sets the environment.
func TestFollowOutlastsFaultsOfS3(t *testing.T) {
	s, service := newSite(t, true), s3test.Start(t)
	service.Setenv(t)
	s.write(row("k/a", "1"))
	first := s.increment(service.URL, ofPrefix("k/"), 0)
	s.write(row("k/b", "2"))
	var puts atomic.Int32
	reject := s3test.Reject(http.StatusBadRequest, "OutOfOrder")
	service.Inject(func(r *http.Request) s3test.Fault {
		if r.Method != http.MethodPut {
			return nil
		}
		switch puts.Add(1) {
		case 1, 3: // the changes, and then the manifest
			return reject
		case 5: // the manifest is stored, and the job does not learn that
			return func(w http.ResponseWriter, r *http.Request, service http.Handler) {
				service.ServeHTTP(httptest.NewRecorder(), r)
				reject(w, r, service)
			}
		}
		return nil
	})
	f := s.follow(service.URL, ofPrefix("k/"))
	require.Equal(t, first.Backup.ID, f.await(func(a Added) bool { return a.Layer > 1 }).Backup.ID)
	f.stop()
	require.ErrorIs(t, f.err, context.Canceled)
	requireVerified(t, service.URL)
	s.requireRestores(service.URL, "k/", RestoreOptions{}, s.rows("k/")...)
}

func requireVerified(t *testing.T, url string, identities ...string) {
	t.Helper()
	_, err := Verify(t.Context(), url, VerifyOptions{Identities: identities})
	require.NoError(t, err)
}

func TestFollowBeginsNewChainsWithoutABreak(t *testing.T) {
	t.Parallel()
	s, dir, o := newSite(t, true), t.TempDir(), ofPrefix("k/")
	s.write(row("k/a", "1"))
	o.FullEvery = time.Hour
	f := s.follow(dir, o)
	first := f.reach(0)
	s.Advance(time.Hour)
	s.write(row("k/a", "2"))
	second := f.await(func(a Added) bool { return a.Backup.ID != first.Backup.ID && a.Layer > 0 })
	wait.Until(t, "one hold remains", func() bool { return s.holds() == 1 })
	s.requireRestores(dir, "k/", RestoreOptions{AtTimestamp: first.Timestamp}, row("k/a", "1"))
	entries, err := List(t.Context(), dir)
	require.NoError(t, err)
	require.GreaterOrEqual(t, entries[0].end(), second.Backup.Timestamp, "no time lies between the chains")

	plain := s.create(dir, o.CreateOptions)
	s.write(row("k/a", "3"))
	f.reach(s.now())
	s.requireRestores(dir, "k/", RestoreOptions{}, row("k/a", "3"))
	removed, err := Prune(t.Context(), dir, PruneOptions{Keep: 1})
	require.NoError(t, err)
	require.Equal(t, []string{first.Backup.ID}, idsOf(removed))
	require.Equal(t, plain.ID, lastEntry(t, dir).ID)
}

func TestOneOfTwoFollowersEnds(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, true), t.TempDir()
	s.write(row("k/a", "1"))
	s.increment(dir, ofPrefix("k/"), 0)
	winner, loser := s.follow(dir, ofPrefix("k/")), s.follow(dir, ofPrefix("k/"))
	select {
	case <-winner.ended:
		winner, loser = loser, winner
	case <-loser.ended:
	case <-time.After(time.Minute):
		t.Fatal("both still run")
	}
	require.ErrorContains(t, loser.err, "another job follows")
	s.write(row("k/a", "2"))
	winner.reach(s.now())
	requireVerified(t, dir)
	s.requireRestores(dir, "k/", RestoreOptions{}, row("k/a", "2"))
}

// checkForBreak fails if a job that was killed now would leave a time between two chains.
func checkForBreak(t *testing.T, dir string) {
	entries, err := List(t.Context(), dir)
	if assert.NoError(t, err) && len(entries) == 2 && entries[1].State == Complete {
		assert.GreaterOrEqual(t, entries[0].end(), entries[1].Timestamp)
	}
}

func TestAChainReachesItsSuccessorBeforeThatIsComplete(t *testing.T) {
	t.Parallel()
	s, o := newSite(t, true), ChainOptions{FullEvery: time.Nanosecond}
	s.write(row("k", "1"))

	t.Run("incremental", func(t *testing.T) {
		dir, o := t.TempDir(), o
		s.increment(dir, o, 0)
		o.Options = Options{StateDir: t.TempDir(), Progress: func(Progress) { checkForBreak(t, dir) }}
		_, err := CreateIncremental(t.Context(), s.address, dir, o)
		require.NoError(t, err)
		checkForBreak(t, dir)
	})
	t.Run("follow", func(t *testing.T) {
		dir := t.TempDir()
		f := s.followEvery(2*time.Second, dir, o)
		first := f.reach(0)
		f.await(func(a Added) bool { return a.Backup.ID != first.Backup.ID })
		checkForBreak(t, dir)
		f.stop()
	})
}
