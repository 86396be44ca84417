package upgrade_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/cluster"
	"github.com/flotillakv/flotilla/tests/process"
)

func TestRollingUpgradeWithTheSchedulerFirst(t *testing.T) {
	t.Parallel()
	r := startRolling(t, first.binary(t), shape{})
	for range 2 { // the second run begins far ahead of the clock
		replace(t, r.Cluster, r.Scheduler, first.binary(t))
		require.NoError(t, r.load.timestamp(r.scheduler))
	}
	r.serve()
	for _, role := range r.Roles()[:3] {
		r.swap(role)
	}
	r.requireHeldBack()
	r.swap(r.Stores[2])
	r.finish()
}

// Each release leads members and stores of the other.
func TestRollingUpgradeWithOneOfThreeSchedulersLast(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for _, s := range []shape{{members: 3}, {members: 3, tls: true}} {
		t.Run(s.String(), func(t *testing.T) {
			t.Parallel()
			rollWithOneSchedulerLast(startRolling(t, first.binary(t), s))
		})
	}
}

func rollWithOneSchedulerLast(r *rolling) {
	last := r.Members[2].Role
	r.swap(r.Members[0].Role) // it forwards the orders from now on
	r.swap(r.Members[1].Role)

	r.depose(last)
	for _, store := range r.Stores {
		r.swap(store)
	}
	r.requireHeldBack()

	r.lead(last)
	r.swap(r.Stores[0]) // it can still go back
	r.swap(r.Stores[0])
	r.requireHeldBack()
	r.swap(last)
	r.finish()
}

// rolling is a cluster of a release with three stores, under raw load.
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
	before    []string // the identity files
}

func startRolling(t *testing.T, release string, s shape) *rolling {
	r := &rolling{t: t, release: release}
	o := s.options(t, release)
	if release != first.path() {
		o.Env = collecting
	}
	r.Cluster, r.scheduler, r.dir = startWith(t, o)
	for _, role := range r.Roles() {
		r.setWindow(role, release)
	}
	r.load, r.stopLoad = startLoad(t, r.Cluster)
	require.NoError(t, r.load.PutTTL(within(t, time.Minute), []byte("for a day"), []byte("v"), 24*time.Hour))
	var err error
	r.orders, err = cluster.StartOrders(within(t, time.Minute), r.Cluster, 1)
	require.NoError(t, err)
	t.Cleanup(r.orders.End)
	r.before = identities(t, r.Cluster, r.dir)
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
	require.Eventually(r.t, func() bool { _, now := r.load.order.Count(); return now > calls+10 }, time.Minute, poll)
}

// swap gives a role the other binary.
func (r *rolling) swap(role *process.Role) {
	r.t.Helper()
	require.Equal(r.t, r.before, identities(r.t, r.Cluster, r.dir), "no byte has changed")
	binary := current(r.t)
	if role.Path == binary {
		binary = r.release
	}
	r.setWindow(role, binary)
	replace(r.t, r.Cluster, role, binary)
	r.serve()
}

func leads(member *process.Role) bool { return counter(member, "flotilla_scheduler_leader") == 1 }

// lead makes the only member of the release lead.
func (r *rolling) lead(member *process.Role) {
	r.t.Helper()
	require.EventuallyWithT(r.t, func(t *assert.CollectT) {
		if !leads(member) {
			_, err := admin.NewClient("http://"+r.Scheduler.Address, r.Scheduler.Do).TransferLeader(r.t.Context(), member.Name)
			require.NoError(t, err)
			require.True(t, leads(member))
		}
	}, time.Minute, poll)
}

// depose makes the only member of the release follow. That release cannot transfer the leadership.
func (r *rolling) depose(member *process.Role) {
	r.t.Helper()
	require.NoError(r.t, member.Stop(30*time.Second))
	require.Eventually(r.t, func() bool {
		return slices.ContainsFunc(r.Members, func(m *process.Member) bool { return leads(m.Role) })
	}, time.Minute, poll)
	run(r.t, r.Cluster, member, first.binary(r.t))
	require.NoError(r.t, member.WaitReady(within(r.t, time.Minute)))
}

// awaitFormat waits until all directories have a format, and know their kind of data.
func awaitFormat(t *testing.T, c *process.Cluster, dir string, format int) {
	t.Helper()
	other := func(text string) bool {
		return !strings.Contains(text, fmt.Sprintf("format %d\n", format)) || strings.Contains(text, string(kind.Undecided))
	}
	require.Eventually(t, func() bool { return !slices.ContainsFunc(identities(t, c, dir), other) }, time.Minute, poll, "format %d", format)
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

// finish checks a cluster of the first release whose last process has been upgraded.
func (r *rolling) finish() {
	t, c, l := r.t, r.Cluster, r.load
	awaitFormat(t, c, r.dir, 3)
	live := r.endLoad()

	if c.TLS == nil { // otherwise only stores may ask
		k, err := r.scheduler.DecideKind(within(t, time.Minute), kind.Transactional)
		require.NoError(t, err)
		require.Equal(t, kind.Raw, k)
	}
	err := l.Update(within(t, time.Minute), func(tx *client.Tx) error { return tx.Put([]byte("k"), []byte("v")) })
	require.ErrorContains(t, err, "this cluster holds raw keys")
	require.Contains(t, status(t, c), "feature level 2 is in force.")
	ends(t, startNewStore(t, c, first.binary(t), r.dir), "this cluster writes data of level 2")

	requireSwept(t, c, r.dir, live)
	requireRefusedDirectories(t, c, first.binary(t), "format 3 is newer than 1")
}

// requireHeldBack waits until a store wants to delete expired values, and requires that it may not.
func (r *rolling) requireHeldBack() {
	t, c := r.t, r.Cluster
	t.Helper()
	awaitLog(t, c.Stores, "feature level is ") // in force, or not
	want := "feature level 0 is in force."
	if last := c.Stores[2]; last.Path == first.path() {
		s, err := last.StoreStatus(within(t, time.Minute))
		require.NoError(t, err)
		want = fmt.Sprintf("feature level 0 is in force; level %d needs an upgrade of these stores: %d.", kind.Level, s.StoreID)
	}
	require.Contains(t, status(t, c), want)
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
