package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// steppedJob is a follower that a test advances by hand. It sends no reports of its own.
type steppedJob struct {
	*standbyJob
	t *testing.T

	// after is called with each action once the scheduler has served it.
	after atomic.Pointer[func(body []byte)]
	next  http.RoundTripper
}

func (s *site) stepped(url string, o StandbyOptions) *steppedJob {
	o.Options = s.options
	f, err := openStandbyJob(s.t.Context(), s.address, url, o)
	require.NoError(s.t, err)
	f.stopReports()
	s.t.Cleanup(func() { f.cluster.Close() })

	j := &steppedJob{standbyJob: f, t: s.t, next: f.cluster.HTTP.Transport}
	f.cluster.HTTP.Transport = j
	return j
}

func (j *steppedJob) RoundTrip(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	resp, err := j.next.RoundTrip(r)
	if after := j.after.Load(); after != nil {
		(*after)(body)
	}
	return resp, err
}

// once calls do after the next request with an action.
func (j *steppedJob) once(action standby.Action, do func()) {
	after := func(body []byte) {
		if bytes.Contains(body, []byte(`"action":"`+action+`"`)) && j.after.Swap(nil) != nil {
			do()
		}
	}
	j.after.Store(&after)
}

// catchUp returns the error with which the follower comes to rest.
func (j *steppedJob) catchUp() error {
	for {
		j.source.listedAt = time.Time{}
		if advanced, err := j.advance(j.t.Context()); !advanced {
			return err
		}
	}
}

// dieInStep leaves the next step open, after its keyspaces are ready and before any key is written.
func (j *steppedJob) dieInStep() {
	ctx, cancel := context.WithCancel(j.t.Context())
	defer cancel()
	j.once(standby.Mirror, func() { require.NoError(j.t, j.send(ctx, standby.Release, keyspace.Position{})) })
	_, err := j.advance(ctx)
	require.ErrorIs(j.t, err, standby.ErrSuperseded)
}

// newPair returns a source with one key, and its standby.
func newPair(t *testing.T) (source, copied *site, dir string, j *steppedJob) {
	source, copied, dir = newSite(t, true), newSite(t, true), t.TempDir()
	source.write(row("k", "first"))
	source.increment(dir, ChainOptions{}, 0)
	j = copied.stepped(dir, StandbyOptions{})
	require.NoError(t, j.catchUp())
	return source, copied, dir, j
}

func TestAPausedFollowerChangesNothingAfterThePromotion(t *testing.T) {
	t.Parallel()

	// After Mirror the follower has no start timestamp yet. After Report it is about to commit.
	for _, pausedAfter := range []standby.Action{standby.Mirror, standby.Report} {
		t.Run(string(pausedAfter), func(t *testing.T) {
			t.Parallel()
			source, copied, dir, j := newPair(t)
			source.write(row("k", "second"))
			source.increment(dir, ChainOptions{}, 1)

			j.once(pausedAfter, func() {
				copied.mustPromote(dir, PromoteOptions{})
				copied.requireRows("k", []bulk.Row{row("k", "second")})
				copied.write(row("k", "new"))
			})
			_, err := j.advance(t.Context())
			require.Error(t, err)
			require.Nil(t, j.after.Load())
			copied.requireRows("k", []bulk.Row{row("k", "new")})
		})
	}
}

func TestAnOpenStepIsFinishedBeforeThePromotion(t *testing.T) {
	t.Parallel()
	source, copied, dir, j := newPair(t)
	kube := source.addEtcd("kube")
	revision := kube.put("k", "v")
	lease, err := kube.LeaseGrant(t.Context(), &pb.LeaseGrantRequest{TTL: 600})
	require.NoError(t, err)
	source.write(sample("a/", 300)...)
	source.increment(dir, ChainOptions{}, 1)
	j.dieInStep()
	source.write(row("k", "last"))
	last := source.increment(dir, ChainOptions{}, 2)

	// Neither a refusal nor a wrong or missing URL changes anything.
	declined := errors.New("no")
	_, err = copied.promote(dir, PromoteOptions{Confirm: func(p Promotion) error {
		require.Equal(t, last.Timestamp, p.Timestamp)
		return declined
	}})
	require.ErrorIs(t, err, declined)
	_, err = copied.promote(t.TempDir(), PromoteOptions{})
	require.ErrorContains(t, err, "cannot be applied")
	_, err = copied.promote("", PromoteOptions{})
	require.ErrorContains(t, err, "only a part of a layer")
	require.Equal(t, admin.RoleStandby, copied.role().Role)

	// This promotion ends while it waits for the clocks, and a lost one has already restarted the history.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := PromoteOptions{Options: copied.options, ClockDifference: time.Hour}
	o.Notify = func(string) { cancel() }
	_, err = Promote(ctx, copied.address, dir, o)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, admin.RolePromoting, copied.role().Role)
	require.ErrorIs(t, j.catchUp(), standby.ErrPromoting)
	require.NoError(t, copied.conn.InKeyspace("kube", func(c *client.Client) error {
		_, err := etcdstore.Restart(t.Context(), c)
		return err
	}))

	source.write(row("k", "too late"))
	source.increment(dir, ChainOptions{}, 3)
	before := client.Timestamp(copied.now())
	require.Equal(t, last.Timestamp, copied.mustPromote(dir, PromoteOptions{}).Timestamp)
	copied.requireContentsOf(source, last.Timestamp)
	require.GreaterOrEqual(t, copied.catalog().HistoryFrom, uint64(before))

	promoted := copied.openEtcd("kube")
	promoted.requireKey("k", "v", revision)
	left, err := promoted.LeaseTimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: lease.ID})
	require.NoError(t, err)
	require.GreaterOrEqual(t, left.TTL, int64(600))
}

func TestAPromotionWaitsForTheDifferenceOfTheClocks(t *testing.T) {
	t.Parallel()
	_, copied, dir, _ := newPair(t)
	began := client.Timestamp(copied.now()).Time()
	_, err := Promote(t.Context(), copied.address, dir, PromoteOptions{ClockDifference: time.Second})
	require.NoError(t, err)
	require.Greater(t, timeOf(copied.catalog().Standby.Promoted).Sub(began), 4*time.Second)
}

func TestNothingExpiresBeforeThePromotion(t *testing.T) {
	t.Parallel()
	source, copied, dir, j := newPair(t)
	source.add("shop", "")
	soon, later := time.Now().Add(4*time.Second).UnixMilli(), time.Now().Add(time.Hour).UnixMilli()
	for _, in := range []*site{source, source.in("shop", keyspace.Txn)} {
		in.write(expiring("soon", soon), expiring("later", later))
	}
	added := source.increment(dir, ChainOptions{}, 1)
	require.NoError(t, j.catchUp())

	// The source shows how long a store takes to delete a key.
	source.write(expiring("timer", soon+1500))
	wait.Until(t, "the source's keys expire", func() bool { return len(source.rows("timer")) == 0 })
	copied.requireContentsOf(source, added.Timestamp)

	copied.mustPromote(dir, PromoteOptions{})
	wait.Until(t, "the overdue keys expire", func() bool { return len(copied.contents(0)) == len(source.contents(0)) })
	copied.requireContentsOf(source, 0)
}

func TestAStandbyChangesOverToNewChains(t *testing.T) {
	t.Parallel()
	identities, recipients := newKey(t)
	source, copied, dir := newSite(t, true), newSite(t, true), t.TempDir()
	source.write(sample("a/", 300)...)
	source.increment(dir, ChainOptions{}, 0)
	j := copied.stepped(dir, StandbyOptions{Identities: identities})
	require.NoError(t, j.catchUp())
	loaded := copied.catalog().Standby.Loaded

	// The old chain is pruned as soon as the standby has its last layer.
	source.write(row("k", "in both chains"))
	second := source.increment(dir, ChainOptions{FullEvery: time.Nanosecond}, 0)
	require.NoError(t, j.catchUp())
	require.NoError(t, os.RemoveAll(filepath.Join(dir, copied.role().Backup)))
	source.remove("a/00001")
	source.increment(dir, ChainOptions{}, 1)
	require.NoError(t, j.catchUp())
	require.Equal(t, second.Backup.ID, copied.role().Backup)
	require.Equal(t, loaded, copied.catalog().Standby.Loaded, "it has not loaded the new chain")
	copied.requireContentsOf(source, 0)

	source.remove("a/00002")
	third := source.increment(dir, ChainOptions{CreateOptions: CreateOptions{Recipients: recipients}}, 1)
	require.NoError(t, j.catchUp())
	require.Equal(t, third.Backup.ID, copied.role().Backup)
	require.Greater(t, copied.catalog().Standby.Loaded, loaded, "only the full backup has the timestamp between the chains")
	copied.requireContentsOf(source, 0)
}

func TestAStandbyKeepsItsKeysAfterAGap(t *testing.T) {
	t.Parallel()
	source, copied, dir, j := newPair(t)
	source.write(row("gone", "1"))
	reached := source.increment(dir, ChainOptions{}, 1)
	require.NoError(t, j.catchUp())

	source.remove("gone")
	source.increment(dir, ChainOptions{NewChain: true}, 0)
	for number := 1; number <= layersOfChangeover; number++ {
		source.increment(dir, ChainOptions{}, number)
	}
	require.ErrorIs(t, j.catchUp(), errGap)
	copied.requireContentsOf(source, reached.Timestamp)

	require.NoError(t, j.send(t.Context(), standby.Release, keyspace.Position{}))
	copied.standBy(dir, StandbyOptions{})
	wait.Until(t, "the scheduler knows of the gap", func() bool {
		return strings.Contains(copied.role().Follower.Problem, "flotilla standby reload")
	})
	_, err := copied.promote(dir, PromoteOptions{Confirm: func(p Promotion) error {
		require.Equal(t, reached.Timestamp, p.Timestamp)
		return errors.New(strings.Join(p.Warnings, "\n"))
	}})
	require.ErrorContains(t, err, "the backups have later changes")

	require.NoError(t, ReloadStandby(t.Context(), copied.address))
	copied.reach(lastEntry(t, dir).end())
	copied.requireContentsOf(source, 0)
}

func TestADamagedLayerLeavesTheStandbyConsistent(t *testing.T) {
	t.Parallel()
	source, copied, dir, j := newPair(t)
	source.write(row("k", "second"))
	good := source.increment(dir, ChainOptions{}, 1)
	source.write(row("k", "third"))
	added := source.increment(dir, ChainOptions{}, 2)

	files, err := filepath.Glob(filepath.Join(dir, added.Backup.ID, "changes-00000002-*"))
	require.NoError(t, err)
	intact, err := os.ReadFile(files[0])
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(files[0], make([]byte, len(intact)), 0o600))
	require.ErrorContains(t, j.catchUp(), "wrong checksum")
	require.False(t, copied.catalog().Standby.Next.IsSet())
	copied.requireContentsOf(source, good.Timestamp)

	require.NoError(t, os.WriteFile(files[0], intact, 0o600))
	require.NoError(t, j.catchUp())
	copied.requireContentsOf(source, 0)

	// The chain goes back, and grows again with other layers.
	require.NoError(t, os.Remove(filepath.Join(dir, added.Backup.ID, "layer-00000002")))
	source.increment(dir, ChainOptions{}, 2)
	source.increment(dir, ChainOptions{}, 3)
	require.ErrorContains(t, j.catchUp(), "was replaced")
}

func TestOnlyAnUnusedClusterBecomesAStandby(t *testing.T) {
	t.Parallel()
	source, used, dir := newSite(t, true), newSite(t, true), t.TempDir()
	follow := func(s *site, url string) error {
		return FollowAsStandby(t.Context(), s.address, url, StandbyOptions{Options: s.options})
	}

	source.write(row("k/a", "1"))
	source.increment(dir, ofPrefix("k/"), 0)
	require.ErrorContains(t, follow(used, dir), "no continuous backup of all keys")

	identities, recipients := newKey(t)
	source.increment(dir, ChainOptions{CreateOptions: CreateOptions{Recipients: recipients}}, 0)
	require.ErrorIs(t, follow(used, dir), ErrWrongKey)
	require.ErrorIs(t, follow(source, dir), ErrNotEmpty)

	used.write(row("own", "1"))
	require.ErrorIs(t, follow(used, dir), ErrNotEmpty)
	require.ErrorContains(t, ReloadStandby(t.Context(), used.address), "demote first")
	used.demote()
	require.ErrorIs(t, follow(used, dir), ErrNotEmpty)

	// The backup is older than the cluster's own keys.
	require.NoError(t, ReloadStandby(t.Context(), used.address))
	require.ErrorContains(t, used.stepped(dir, StandbyOptions{Identities: identities}).catchUp(), "has no restorable layer after")
	require.NoError(t, Resume(t.Context(), used.address))
	used.in("", keyspace.Txn).requireRows("", []bulk.Row{row("own", "1")})
}

func TestADemotionWaitsForOpenTransactions(t *testing.T) {
	t.Parallel()
	s := newSite(t, true)
	s.write(row("k/a", "old"))
	commit := s.prewrite([]byte("k/a"), []byte("k/b"), []byte("new"))

	demoted := make(chan error, 1)
	go func() {
		_, err := Demote(t.Context(), s.address, Options{})
		demoted <- err
	}()

	// Without the lock, a demotion takes two rounds.
	wait.Until(t, "the cluster has been demoted for a while", func() bool {
		since := s.catalog().Standby.Since
		return since != 0 && timeOf(s.now()).Sub(timeOf(since)) > 5*quietTime
	})
	commit([]byte("k/a"), []byte("k/b"))
	require.NoError(t, <-demoted)
	require.Equal(t, s.contents(0), s.contents(s.catalog().Standby.Final))
}

func TestAPlannedPromotionNeedsADemotedSource(t *testing.T) {
	defer func(usual time.Duration) { plannedTimeout = usual }(plannedTimeout)
	plannedTimeout = 0
	source, copied, dir, j := newPair(t)
	_, err := copied.promote(dir, PromoteOptions{Planned: true})
	require.ErrorContains(t, err, "the source was not demoted")

	// The last layer shows a demotion that has been called off since.
	source.demote()
	require.Error(t, source.conn.Write(t.Context(), []bulk.Row{row("k", "of a running restore")}))
	source.increment(dir, ChainOptions{}, 1)
	require.NoError(t, j.catchUp())
	require.NoError(t, Resume(t.Context(), source.address))
	source.write(row("k", "acknowledged"))
	_, err = copied.promote(dir, PromoteOptions{Planned: true})
	require.ErrorContains(t, err, "is still demoted")
	require.Equal(t, admin.RoleStandby, copied.role().Role)
}

func TestAPromotionWarnsIfTheFollowerIsBehind(t *testing.T) {
	t.Parallel()
	source, copied, dir, _ := newPair(t)
	warnings := func() string {
		_, err := copied.promote("", PromoteOptions{Confirm: func(p Promotion) error { return errors.New(strings.Join(p.Warnings, "\n")) }})
		return err.Error()
	}
	source.write(row("k", "second"))
	source.increment(dir, ChainOptions{}, 1)
	require.Contains(t, warnings(), "have later layers")

	copied.standBy(dir, StandbyOptions{})
	wait.Until(t, "the next follower has caught up", func() bool { return warnings() == "" })
	copied.requireContentsOf(source, 0)
}

func TestAStandbyWithItsOwnDefaultKeyspaceLoadsAgainWithoutANewLayer(t *testing.T) {
	t.Parallel()
	source, copied, dir := newSite(t, true), newSite(t, true), t.TempDir()
	copied.add("trial", "")
	copied.dropNow("trial")
	source.write(row("k", "first"))
	source.increment(dir, ChainOptions{}, 0)
	j := copied.stepped(dir, StandbyOptions{})
	require.NoError(t, j.catchUp())

	source.add("shop", "")
	source.in(keyspace.DefaultName, keyspace.Txn).write(row("k", "in DEFAULT"))
	source.increment(dir, ChainOptions{}, 1)
	require.NoError(t, j.catchUp())
	copied.requireContentsOf(source, 0)

	copied.write(row("k", "damaged"), row("foreign", "1"))
	require.NoError(t, ReloadStandby(t.Context(), copied.address))
	require.NoError(t, j.catchUp())
	copied.requireContentsOf(source, 0)
}
