package crash

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/cluster"
	"github.com/flotillakv/flotilla/tests/crashfs"
	"github.com/flotillakv/flotilla/tests/process"
)

// machine is a process with a disk that can lose power.
type machine struct {
	*process.Role
	names crashfs.Names
	disk  *crashfs.FS
}

// machines are a cluster: the scheduler first, then the stores.
type machines struct {
	cluster *process.Cluster
	all     []*machine
	kv      cluster.KV
	close   func() // of kv
	ledger  *cluster.Ledger
	seed    uint64
	dir     string
	engine  string
}

// names is how an engine's files keep their names: Badger's flush does not sync
// the directory and relies on a journalling file system, as etcd does; pebble and
// the Raft log are held to the letter.
func names(engine string) crashfs.Names {
	if engine == "pebble" {
		return crashfs.Strict
	}
	return crashfs.Ordered
}

func start(t *testing.T, engine string, stores int, seed uint64) *machines {
	t.Helper()
	if err := crashfs.Available(); err != nil {
		t.Skipf("UNTESTED: durability of the cluster: %v", err)
	}
	t.Logf("seed %d (-seed repeats it)", seed)
	dir, err := os.MkdirTemp("", "flotilla-crash-")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })

	m := &machines{ledger: cluster.NewLedger(), seed: seed, dir: dir, engine: engine}
	t.Cleanup(func() { m.end(t) })
	m.all = append(m.all, m.mount(t, filepath.Join(dir, "scheduler"), crashfs.Ordered))
	for i := range stores {
		m.all = append(m.all, m.mount(t, filepath.Join(dir, "store-"+strconv.Itoa(i+1)), names(engine)))
	}
	binary, err := process.Binary()
	require.NoError(t, err)
	m.cluster, err = process.StartCluster(within(t, time.Minute), process.ClusterOptions{Binary: binary, Dir: dir, Stores: stores, Replicas: min(stores, 3), Engine: engine, RaftStore: cluster.Restless})
	require.NoError(t, err)
	for i, role := range m.cluster.Roles() {
		m.all[i].Role = role
	}
	kv, err := client.Dial(within(t, 10*time.Second), []string{m.cluster.Scheduler.Address}, nil, client.Options{RawOnly: true})
	require.NoError(t, err)
	m.kv, m.close = kv, kv.Close
	return m
}

func (m *machines) mount(t *testing.T, dir string, names crashfs.Names) *machine {
	t.Helper()
	require.NoError(t, os.MkdirAll(dir, 0o755))
	disk, err := crashfs.Mount(dir, crashfs.Options{Names: names})
	require.NoError(t, err)
	return &machine{names: names, disk: disk}
}

func (m *machines) end(t *testing.T) {
	t.Helper()
	if m.kv != nil {
		m.close()
	}
	if m.cluster != nil {
		_ = m.cluster.Kill() // those that still run
	}
	for _, x := range m.all {
		x.disk.Cut(0, crashfs.LoseAll)
		require.NoError(t, x.disk.Unmount())
	}
}

func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	return ctx
}

const (
	writers       = 16
	keysPerWriter = 40
)

// write lets clients write until stopped; stop waits for them.
func (m *machines) write(cycle int) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for id := range writers {
		rng := rand.New(rand.NewPCG(m.seed, uint64(cycle*writers+id)))
		wg.Go(func() { m.ledger.Writer(ctx, m.kv, cycle*writers+id, keysPerWriter, rng) })
	}
	return func() { cancel(); wg.Wait() }
}

// cut takes the power from some machines at once. What they have said is said:
// an answer that is still on its way was given before.
func cut(seed uint64, victims []*machine) (disks []*crashfs.Disk, err error) {
	for _, v := range victims {
		err = errors.Join(err, v.Pause())
	}
	for i, v := range victims {
		disks = append(disks, v.disk.Cut(seed+uint64(i), crashfs.LoseSome))
	}
	for _, v := range victims {
		err = errors.Join(err, v.Kill())
	}
	return disks, err
}

// reboot starts machines again on what is left of their disks.
func reboot(victims []*machine, disks []*crashfs.Disk) error {
	for i, v := range victims {
		dir := v.disk.Dir()
		if err := v.disk.Unmount(); err != nil {
			return err
		}
		disk, err := crashfs.Mount(dir, crashfs.Options{Disk: disks[i], Names: v.names})
		if err != nil {
			return err
		}
		v.disk = disk
		if err := v.Restart(); err != nil {
			return err
		}
	}
	return nil
}

// verify waits until the cluster is whole and compares it with the ledger.
func (m *machines) verify(t *testing.T) {
	t.Helper()
	for _, x := range m.all {
		require.NoError(t, x.WaitReady(within(t, 30*time.Second)))
	}
	require.NoError(t, m.cluster.WaitCaughtUp(within(t, 30*time.Second)))
	require.NoError(t, m.ledger.Check(within(t, time.Minute), m.kv))
}

// compareReplicas stops the stores and looks at their data.
func (m *machines) compareReplicas(t *testing.T) {
	t.Helper()
	require.NoError(t, m.cluster.Stop(30*time.Second))
	// Badger maps its files, and this process serves them: a page fault in one would
	// wait for goroutines that a garbage collection has stopped, and it for the fault.
	plain := t.TempDir()
	var all []cluster.Replica
	for _, store := range m.cluster.Stores {
		require.NoError(t, os.CopyFS(filepath.Join(plain, store.Name), os.DirFS(filepath.Join(m.dir, store.Name))))
		replicas, err := cluster.ReadReplicas(plain, store.Name)
		require.NoError(t, err)
		all = append(all, replicas...)
	}
	compared, err := cluster.CompareReplicas(all)
	require.NoError(t, err)
	require.NotZero(t, compared)
	t.Logf("%d replicas, %d of them compared with another", len(all), compared)
}
