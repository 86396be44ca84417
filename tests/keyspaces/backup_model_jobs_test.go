package keyspaces

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/testcluster"
)

type jobKind string

const (
	fullJob        jobKind = "create"
	incrementalJob jobKind = "create --incremental"
	followJob      jobKind = "follow"
)

// modelJob is a job with a directory of its own. An administrator backs up the whole cluster, and the
// user shop the keyspace orders.
type modelJob struct {
	kind       jobKind
	keyspace   string
	dir, state string
	damaged    []string // the backups that have lost a file

	// These belong to a call of Follow.
	running context.Context // its cause is the result
	cancel  context.CancelFunc
	last    atomic.Pointer[backup.Added]
}

func (j *modelJob) stop() {
	if j.running != nil {
		j.cancel()
		<-j.running.Done()
		j.running = nil
	}
}

// runSomeJob often changes the cluster after the job has chosen its time.
func (m *backupModel) runSomeJob() {
	m.run(pick(m, m.jobs...), pick(m, nil, m.write, m.deleteRange, m.deleteRange, m.dropOrCreate, m.changeRight))
}

// run requires that a job backs up the present, unless its keyspace or its right is gone.
func (m *backupModel) run(j *modelJob, meanwhile func()) {
	m.t.Logf("%s of %q", j.kind, j.keyspace)
	began, couldRead := m.now(), m.mayRead
	cluster := m.as(map[string]string{"": "admin", "orders": "shop"}[j.keyspace])
	var o backup.ChainOptions
	o.Keyspace, o.StateDir = j.keyspace, j.state
	o.Notify = func(text string) { m.t.Logf("  %s of %q: %s", j.kind, j.keyspace, text) }
	if meanwhile != nil && j.kind != followJob { // which runs beside all later steps
		once := sync.OnceFunc(meanwhile)
		o.Progress = func(backup.Progress) { once() }
	}

	var added backup.Added
	var err error
	switch j.kind {
	case fullJob:
		added.Backup, err = backup.Create(m.ctx, cluster, j.dir, o.CreateOptions)
	case incrementalJob:
		added, err = backup.CreateIncremental(m.ctx, cluster, j.dir, o)
	case followJob:
		added, err = m.follow(j, cluster, o)
	}
	if j.keyspace != "" && (!couldRead || !m.mayRead && err != nil) {
		require.Regexp(m.t, "may not|keyspace", err)
		return
	}
	require.NoError(m.t, err)

	at, err := m.restore(j, backup.RestoreOptions{ID: added.Backup.ID})
	require.NoError(m.t, err)
	require.GreaterOrEqual(m.t, at, began)
}

// follow starts a job unless it runs, and waits until it can restore the present.
func (m *backupModel) follow(j *modelJob, cluster backup.Cluster, o backup.ChainOptions) (backup.Added, error) {
	now := m.now()
	if j.running == nil {
		ctx, cancel := context.WithCancel(m.ctx)
		running, end := context.WithCancelCause(context.Background())
		j.running, j.cancel = running, cancel
		j.last.Store(new(backup.Added))
		go func() {
			end(backup.Follow(ctx, cluster, j.dir, backup.FollowOptions{
				ChainOptions: o, Interval: 100 * time.Millisecond, Added: func(a backup.Added) { j.last.Store(&a) },
			}))
		}()
	}

	wait.Passes(m.t, func(t *assert.CollectT) { require.True(t, j.running.Err() != nil || j.last.Load().Timestamp >= now) })
	err := context.Cause(j.running)
	if err != nil {
		j.stop()
	}
	return *j.last.Load(), err
}

// loseFile stops the job first, which would otherwise notice the loss only at its next check.
func (m *backupModel) loseFile() {
	j, n := pick(m, m.jobs...), m.random.Int()
	j.stop()
	names, err := filepath.Glob(filepath.Join(j.dir, "*", "*"))
	require.NoError(m.t, err)
	if len(names) == 0 {
		return
	}

	name := names[n%len(names)]
	m.t.Logf("%s of %q loses %s", j.kind, j.keyspace, strings.TrimPrefix(name, j.dir))
	require.NoError(m.t, os.Remove(name))
	j.damaged = append(j.damaged, filepath.Base(filepath.Dir(name)))
}

// restoreThePast tries an earlier time of some backup. It may fail only if the listing does not
// offer that time.
func (m *backupModel) restoreThePast() {
	random := rand.New(rand.NewPCG(m.random.Uint64(), 0)) // the timing must not change the later steps
	for _, i := range random.Perm(len(m.jobs))[:3] {
		j := m.jobs[i]
		entries, err := backup.List(m.ctx, j.dir)
		require.NoError(m.t, err)
		if len(entries) == 0 {
			continue
		}

		e := entries[random.IntN(len(entries))]
		times := []uint64{e.Timestamp}
		for _, v := range m.history {
			if e.Chain && v.began > e.Timestamp {
				times = append(times, v.began, v.ended)
			}
		}
		at := times[random.IntN(len(times))]
		_, err = m.restore(j, backup.RestoreOptions{ID: e.ID, AtTimestamp: at})
		m.t.Logf("restore %d from %s of %q: %v", at, j.kind, j.keyspace, err)

		if slices.ContainsFunc(e.Restorable, func(p backup.Period) bool { return p.FromTimestamp <= at && at <= p.ToTimestamp }) {
			require.NoError(m.t, err)
		} else if err != nil && !slices.Contains(j.damaged, e.ID) {
			require.ErrorIs(m.t, err, backup.ErrNotRestorable)
		}
	}
}

// restore loads a backup into a new cluster. If that succeeds, the keys must be those of the model.
func (m *backupModel) restore(j *modelJob, o backup.RestoreOptions) (at uint64, _ error) {
	to := testcluster.Start(m.t, testcluster.Stores(1))
	defer to.Close()
	if j.keyspace != "" {
		to.Keyspace(j.keyspace)
	}
	o.Keyspace, o.StateDir, o.WithoutPermissions = j.keyspace, m.t.TempDir(), true
	r, err := backup.Restore(m.ctx, backup.Cluster{Endpoints: []string{to.Endpoint()}}, j.dir, o)
	if err != nil {
		return 0, err
	}

	got := make(map[place]string)
	readInto(m.t, got, "", to.Client())
	if j.keyspace != "" || slices.Contains(r.Keyspaces, "orders") {
		readInto(m.t, got, "orders", to.Keyspace("orders"))
	}

	at = cmp.Or(o.AtTimestamp, r.Timestamp)
	var wanted []map[place]string
	for _, v := range m.versionsAt(at) {
		keys := maps.Clone(v.keys)
		maps.DeleteFunc(keys, func(p place, _ string) bool {
			omitted := j.kind == fullJob && slices.Contains(r.Backup.OmittedKeyspaces, p.keyspace)
			return omitted || j.keyspace != "" && p.keyspace != j.keyspace
		})
		wanted = append(wanted, keys)
	}
	require.Contains(m.t, wanted, got, "backup %s at %d", r.Backup.ID, at)
	m.matches++
	return at, nil
}

func (m *backupModel) checkStatus() {
	var report health.Report
	_, err := m.api.Health(m.ctx, &report)
	require.NoError(m.t, err)
	require.NotNil(m.t, report.Backups.Whole)

	id := report.Backups.Whole.ID
	i := slices.IndexFunc(m.jobs, func(j *modelJob) bool {
		_, err := os.Stat(filepath.Join(j.dir, id))
		return err == nil && j.keyspace == ""
	})
	require.NotEqual(m.t, -1, i, "no job of all keys has backup %s", id)
	at, err := m.restore(m.jobs[i], backup.RestoreOptions{ID: id})
	require.NoError(m.t, err)
	require.False(m.t, client.Timestamp(at).Time().Before(report.Backups.Whole.Time))
}
