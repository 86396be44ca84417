package keyspaces

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/tests/process"
)

// The only remaining store has missed the last writes. Every reader of the past must then get all
// keys, or an error.
func TestProcessesEndThePastOfRecoveredRegions(t *testing.T) {
	p, c := startProcesses(t, process.ClusterOptions{Stores: 3, Still: true})
	ctx, cluster := t.Context(), backup.Cluster{Endpoints: p.Endpoints()}
	require.NoError(t, p.Split(ctx, mvcc.EncodeKey([]byte("b"))))
	kv := c.create(keyspaceadmin.CreateRequest{Name: "shop", Kind: "transactional"})
	c.commit(kv, "a")
	require.NoError(t, p.WaitCaughtUp(ctx))

	survivor := p.Stores[0]
	require.NoError(t, survivor.Kill())
	c.commit(kv, "b")
	_, position, err := c.watchUntilNow(kv, client.Position{})
	require.NoError(t, err)

	chain, chainOptions := t.TempDir(), backup.ChainOptions{}
	chainOptions.StateDir = t.TempDir()
	first, err := backup.CreateIncremental(ctx, cluster, chain, chainOptions)
	require.NoError(t, err)
	full, fullOptions := t.TempDir(), backup.CreateOptions{Options: backup.Options{StateDir: t.TempDir(), Parallel: 1}}
	c.commit(c.dial(""), "a")
	c.commit(kv, "c")
	interruptBackup(t, cluster, full, fullOptions)
	before, err := kv.Now(ctx)
	require.NoError(t, err)

	var lost []uint64
	for _, s := range p.Stores[1:] {
		status, err := s.StoreStatus(ctx)
		require.NoError(t, err)
		require.NoError(t, s.Kill())
		lost = append(lost, status.StoreID)
	}
	require.NoError(t, survivor.Restart())
	c.recoverFrom(lost)
	require.Equal(t, []string{"a"}, c.committed(kv))

	// The floor is in the log, and not only in the memory of the store.
	require.NoError(t, survivor.Kill())
	require.NoError(t, survivor.Restart())
	err = kv.ViewAt(ctx, before, func(tx *client.Tx) error {
		_, _, err := tx.Get(ctx, []byte("b"))
		return err
	})
	require.ErrorIs(t, err, client.ErrTooOld)

	events, _, err := c.watchUntilNow(kv, position)
	require.NoError(t, err)
	require.Equal(t, []string{"reset ", "put a"}, events)

	next, err := backup.CreateIncremental(ctx, cluster, chain, chainOptions)
	require.NoError(t, err)
	require.Equal(t, first.Backup.ID, next.Backup.ID, "the chain goes on")
	for at, want := range map[uint64][]string{first.Timestamp: {"a", "b"}, uint64(before): nil, next.Timestamp: {"a"}} {
		keys, err := keysInBackup(t, chain, at)
		require.Equal(t, want, keys)
		require.Equal(t, want == nil, err != nil, "only the time between the last layer and the recovery is unknown: %v", err)
	}

	info, err := backup.Create(ctx, cluster, full, fullOptions)
	require.NoError(t, err)
	require.Greater(t, info.Timestamp, uint64(before), "the interrupted backup begins again")

	regions, _, err := c.api.Regions(ctx, nil, 2)
	require.NoError(t, err)
	_, _, err = c.api.AddOperator(ctx, admin.OperatorRequest{Name: "merge-region", Source: regions.Regions[0].ID, Target: regions.Regions[1].ID})
	require.ErrorContains(t, err, "a recovery has ended the history")
}

// recoverFrom runs a recovery to its end.
func (c *catalogRig) recoverFrom(lost []uint64) {
	wait.Until(c.t, "the stores count as lost", func() bool {
		_, _, err := c.api.Recover(c.t.Context(), admin.RecoveryRequest{Stores: lost})
		return err == nil
	})
	c.awaitRecovery()
}

func (c *catalogRig) awaitRecovery() {
	wait.Passes(c.t, func(t *assert.CollectT) {
		r, _, err := c.api.Recovery(c.t.Context())
		require.NoError(t, err)
		require.Equal(t, "finished", r.Stage, r.Why)
	})
}

// interruptBackup leaves a backup that has written some of its files.
func interruptBackup(t *testing.T, cluster backup.Cluster, dir string, o backup.CreateOptions) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	var notes []string
	o.Notify = func(note string) { notes = append(notes, note) }
	o.Progress = func(p backup.Progress) {
		if p.Keys > 1 {
			cancel()
		}
	}
	_, err := backup.Create(ctx, cluster, dir, o)
	require.Error(t, err)
	require.Contains(t, fmt.Sprint(notes), "the same command continues it")
}

func keysInBackup(t *testing.T, dir string, at uint64) (keys []string, _ error) {
	o := backup.SnapshotOptions{Options: backup.Options{StateDir: t.TempDir()}, AtTimestamp: at, Keyspace: "shop"}
	snapshot, err := backup.OpenSnapshot(t.Context(), dir, o)
	if err != nil {
		return nil, err
	}
	defer snapshot.Close()

	for e, err := range snapshot.Entries(t.Context(), nil, nil) {
		require.NoError(t, err)
		keys = append(keys, string(e.Key))
	}
	return keys, nil
}
