package upgrade_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/cluster"
	"github.com/flotillakv/flotilla/tests/process"
)

func TestRollingUpgradeWithTheSchedulerFirst(t *testing.T) {
	t.Parallel()
	r := startRolling(t, shape{})
	for range 2 { // the second run begins far ahead of the clock
		replace(t, r.Cluster, r.Scheduler, r.release)
		require.NoError(t, r.load.timestamp(r.scheduler))
	}
	r.serve()

	r.swapAll()
	if !testing.Short() {
		r.swapAll() // back to the release
	}
	r.finish()
}

// Each release leads members and stores of the other.
func TestRollingUpgradeWithOneOfThreeSchedulersLast(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for _, s := range []shape{{members: 3, engine: "badger"}, {members: 3, tls: true}} {
		t.Run(s.String(), func(t *testing.T) {
			t.Parallel()
			r := startRolling(t, s)
			last := r.Members[2].Role
			r.swap(r.Members[0].Role) // it forwards the orders from now on
			r.swap(r.Members[1].Role)

			r.lead(r.Members[0].Role)
			for _, store := range r.Stores {
				r.swap(store)
			}

			r.lead(last)
			r.swap(r.Stores[0]) // it can still go back
			r.swap(r.Stores[0])
			r.swap(last)
			r.finish()
		})
	}
}

// rolling is a cluster of the last release with three stores, under raw load.
type rolling struct {
	*process.Cluster
	t         *testing.T
	scheduler *scheduler.Client
	release   string // the binary that it began with
	dir       string
	load      *load
	stopLoad  func()
	orders    *cluster.Orders // splits, merges and leaders that move
	ordered   int64
}

func startRolling(t *testing.T, s shape) *rolling {
	r := &rolling{t: t, release: released(t)}
	o := s.options(t, r.release)
	o.Env = collecting
	r.Cluster, r.scheduler, r.dir = startWith(t, o)
	for _, role := range r.Roles() {
		r.setWindow(role, r.release)
	}
	r.load, r.stopLoad = startLoad(t, r.Cluster)
	require.NoError(t, r.load.PutTTL(within(t, time.Minute), []byte("for a day"), []byte("v"), 24*time.Hour))
	var err error
	r.orders, err = cluster.StartOrders(within(t, time.Minute), r.Cluster, 1)
	require.NoError(t, err)
	t.Cleanup(r.orders.End)
	return r
}

// setWindow lets a scheduler of the release reserve timestamps far ahead. Its successor then begins
// far ahead of the clock, which could otherwise hide a mistake. The current binary keeps its default,
// because it would wait for a window that is no longer than its own.
func (r *rolling) setWindow(role *process.Role, binary string) {
	const longWindow = "--set=tso-save-interval=20s"
	role.Args = slices.DeleteFunc(role.Args, func(arg string) bool { return arg == longWindow })
	if binary == r.release && !slices.Contains(r.Stores, role) {
		role.Args = append(role.Args, longWindow)
	}
}

// serve waits until the cluster has served more writes, timestamps and orders.
func (r *rolling) serve() {
	r.t.Helper()
	_, calls := r.load.order.Count()
	require.NoError(r.t, r.load.ledger.WaitFor(within(r.t, time.Minute), 300))
	require.NoError(r.t, r.load.failure())
	r.ordered += 2
	require.NoError(r.t, r.orders.Wait(within(r.t, time.Minute), r.ordered))
	wait.Until(r.t, "the load goes on", func() bool { _, now := r.load.order.Count(); return now > calls+10 })
}

// swap gives a role the other binary.
func (r *rolling) swap(role *process.Role) {
	r.t.Helper()
	binary := current(r.t)
	if role.Path == binary {
		binary = r.release
	}
	r.setWindow(role, binary)
	replace(r.t, r.Cluster, role, binary)
	r.serve()
}

// swapAll gives each role the other binary, and requires that the stores then delete expired values.
func (r *rolling) swapAll() {
	r.t.Helper()
	for _, role := range r.Roles() {
		r.swap(role)
	}
	wait.Until(r.t, "a store deletes an expired value", func() bool {
		return sum(r.Stores, `flotilla_gc_deleted_rows_total{garbage="expired"}`) > 0
	})
}

func leads(member *process.Role) bool { return counter(member, "flotilla_scheduler_leader") == 1 }

// lead makes a member lead.
func (r *rolling) lead(member *process.Role) {
	r.t.Helper()
	wait.Passes(r.t, func(t *assert.CollectT) {
		if !leads(member) {
			_, err := admin.NewClient("http://"+r.Scheduler.Address, r.Scheduler.Do).TransferLeader(r.t.Context(), member.Name)
			require.NoError(t, err)
			require.True(t, leads(member))
		}
	})
}

func hasFormat(identity string, format int) bool {
	return strings.Contains(identity, fmt.Sprintf("format %d\n", format))
}

// awaitFormat waits until all directories have a format, and know their kind of data.
func awaitFormat(t *testing.T, c *process.Cluster, dir string, format int) {
	t.Helper()
	other := func(text string) bool {
		return !hasFormat(text, format) || strings.Contains(text, string(kind.Undecided))
	}
	wait.Until(t, fmt.Sprintf("the directories have format %d", format), func() bool { return !slices.ContainsFunc(identities(t, c, dir), other) })
}

// endLoad ends the load, checks what it has written, and returns the number of live rows.
func (r *rolling) endLoad() (live int) {
	t, l := r.t, r.load
	require.NoError(t, l.ledger.WaitFor(within(t, time.Minute), 300))
	r.stopLoad()
	require.NoError(t, r.orders.Stop(within(t, time.Minute)))
	require.NoError(t, l.failure())
	live = l.settled(t)
	require.NoError(t, l.ledger.Check(within(t, time.Minute), l))
	requireValue(t, l.Client, "for a day", "v")
	timestamps, _ := l.order.Count()
	t.Logf("%d acknowledged writes, %d timestamps, orders ended as %v", l.ledger.Acknowledged(), timestamps, r.orders.Ended)
	return live
}

// finish checks the data, and stops the cluster. It must still be raw, and able to run the release.
func (r *rolling) finish() {
	t, c := r.t, r.Cluster
	awaitFormat(t, c, r.dir, releasedFormat)
	live := r.endLoad()

	if c.TLS == nil { // otherwise only stores may ask
		k, err := r.scheduler.DecideKind(within(t, time.Minute), kind.Transactional)
		require.NoError(t, err)
		require.Equal(t, kind.Raw, k)
	}
	err := r.load.Update(within(t, time.Minute), func(tx *client.Tx) error { return tx.Put([]byte("k"), []byte("v")) })
	require.ErrorContains(t, err, "this cluster holds raw keys")
	requireSwept(t, c, r.dir, live)
}

// requireSwept stops the cluster, and requires that only the live rows are on its disks. Only a
// stopped store shows them, so the cluster runs again if it was stopped before the last sweep.
func requireSwept(t *testing.T, c *process.Cluster, dir string, live int) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for rows := rowsOnDisk(t, c, dir, live); rows != live; rows = rowsOnDisk(t, c, dir, live) {
		require.True(t, rows > live && time.Now().Before(deadline), "a store has %d rows, and %d are live", rows, live)
		t.Logf("%d rows of garbage are left", rows-live)
		for _, role := range c.Roles() {
			require.NoError(t, role.Restart())
		}
		for _, role := range c.Roles() {
			require.NoError(t, role.WaitReady(within(t, time.Minute)))
		}
	}
}

// requireRefusedDirectories starts an older binary in the directories of a stopped cluster.
func requireRefusedDirectories(t *testing.T, c *process.Cluster, binary, why string) {
	t.Helper()
	for _, role := range c.Roles() {
		run(t, c, role, binary)
		ends(t, role.Process, why)
	}
}
