package balance_test

import (
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/process"
)

var planRate = flag.String("plan-rate", "512KiB", "bytes a second at which each store sends and receives snapshots in TestPlan")

// Five stores in three zones are under load. One plan joins two stores and drains one.
func TestPlan(t *testing.T) {
	for _, fault := range []string{"none", "leader", "store"} {
		t.Run("killed="+fault, func(t *testing.T) { runPlan(t, fault) })
	}
}

func runPlan(t *testing.T, fault string) {
	c, zones := startMembers(t), map[uint64]string{}
	add := func(in string, settings ...string) (ids []uint64) {
		for _, zone := range strings.Split(in, "") {
			id := c.addStores(1, slices.Concat(brisk, settings, []string{"server.labels=zone=" + zone, "server.snap-io-max-bytes-per-sec=" + *planRate})...)[0]
			zones[id], ids = zone, append(ids, id)
		}
		return ids
	}
	old := add("abcab")
	c.connect()
	c.set("replication.location-labels", "zone")
	n, d, random := *regionCount, c.newData(), rand.New(rand.NewPCG(1, 2))
	c.split(n, 1)
	c.watch()
	c.awaitStillness()
	for i := range n {
		require.NoError(t, d.fill(t.Context(), i, int(64<<10*math.Pow(8, random.Float64())))) // to 512 KiB
	}
	writes := c.startLoad(100, func(ctx context.Context, i int) error {
		return d.write(ctx, i%n, client.Pair{Key: key(i%n, fmt.Sprint("load", i)), Value: fmt.Append(nil, i)})
	})
	staged := add("ac", "server.staged=true")
	c.awaitSizes(d)
	c.awaitStillness()
	for _, r := range c.regions() {
		require.NotContains(t, storesOf(r), staged[0], "a staged store receives nothing")
		require.NotContains(t, storesOf(r), staged[1], "a staged store receives nothing")
	}

	c.flotilla("plan", "join", fmt.Sprint(staged[0]))
	c.flotilla("plan", "join", fmt.Sprint(staged[1]))
	c.flotilla("plan", "drain", fmt.Sprint(old[0]))
	t.Logf("flotilla plan show:\n%s", c.flotilla("plan", "show"))
	preview, _, err := c.api.PreviewPlan(t.Context())
	require.NoError(t, err)
	require.Equal(t, []admin.Tolerance{{Of: "store", Before: 1, During: 1, After: 1}, {Of: "zone", Before: 1, During: 1, After: 1}}, preview.Tolerance)
	reports, before := c.watchReports(zones), c.received()
	began := time.Now()
	c.commitTwice(preview.Fingerprint)
	wait, err := process.Start(process.Command{Name: "wait", Dir: c.dir, Path: c.binary, Args: []string{"plan", "wait", "--scheduler", strings.Join(c.endpoints, ",")}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, wait.Kill()) })

	c.await("a third of the plan is done", func() error {
		plans, _, err := c.api.Plans(t.Context())
		if err == nil && plans.Committed.Moved.Bytes < preview.Work.Bytes/3 {
			err = fmt.Errorf("%+v", plans.Committed)
		}
		return err
	})
	lost := 0.0
	switch fault {
	case "leader":
		c.killLeader()
	case "store":
		lost = c.receivedBy(old[1])
		require.NoError(t, c.stores[old[1]].Kill())
		delete(c.stores, old[1])
	}
	select {
	case <-wait.Ended():
	case <-time.After(2**patience + 2*time.Duration(preview.Work.Seconds)*time.Second):
		require.Fail(t, "plan wait has not ended", "%s", wait.Tail(5))
	}
	took, seen := time.Since(began), reports.stop()
	delete(c.stores, old[0]) // it exits by itself
	bytes := lost + before[old[0]] + sum(c.received()) - sum(before)
	require.Zero(t, wait.ExitCode(), "%s", wait.Tail(5))
	t.Logf("flotilla plan wait:\n%s", wait.Tail(100))
	t.Logf("planned %d replicas, %.1f MiB, %.0f s; moved %d replicas, %.1f MiB (%.2f of the plan), %.0f s (%.2f); %d states of regions checked",
		preview.Work.Replicas, float64(preview.Work.Bytes)/(1<<20), preview.Work.Seconds,
		seen.replicas, bytes/(1<<20), bytes/float64(preview.Work.Bytes), took.Seconds(), took.Seconds()/preview.Work.Seconds, seen.states)
	assert.InEpsilon(t, preview.Work.Bytes, bytes, 0.1, "bytes")
	assert.InEpsilon(t, preview.Work.Seconds, took.Seconds(), 0.3, "time")
	assert.Empty(t, seen.twice, "replicas that moved twice")
	assert.Empty(t, seen.replicasBack, "regions that moved back")
	assert.Empty(t, seen.fragile, "states of regions that would not survive the loss of a zone")
	assert.Greater(t, seen.states, 3*seen.replicas, "the watch has shown the steps of the moves")
	for _, r := range c.regions() {
		require.NotContains(t, storesOf(r), old[0])
	}
	_, err = writes.stop()
	require.NoError(t, err)
	c.verify(d)
	t.Logf("flotilla events:\n%s", c.flotilla("events", "--kind", "plan"))
}

// flotilla runs a command, and returns its output.
func (c *cluster) flotilla(args ...string) string {
	c.t.Helper()
	out, err := c.try(args...)
	require.NoError(c.t, err, out)
	return out
}

func (c *cluster) try(args ...string) (string, error) {
	out, err := exec.CommandContext(c.t.Context(), c.binary, append(args, "--scheduler", strings.Join(c.endpoints, ","))...).CombinedOutput()
	return string(out), err
}

// awaitSizes waits until the scheduler knows of the data in every region.
func (c *cluster) awaitSizes(d *data) {
	c.await("the regions have reported their sizes", func() error {
		for _, r := range c.regions() {
			if r.ApproximateKeys < uint64(d.size(c.rangeOf(r))/rowBytes/2) {
				return fmt.Errorf("region %d reports %d keys", r.ID, r.ApproximateKeys)
			}
		}
		return nil
	})
}

// commitTwice commits from two processes at once. Exactly one must succeed.
func (c *cluster) commitTwice(fingerprint string) {
	var both sync.WaitGroup
	var outs [2]string
	var errs [2]error
	for i := range outs {
		both.Go(func() { outs[i], errs[i] = c.try("plan", "commit", fingerprint) })
	}
	both.Wait()
	require.NotEqual(c.t, errs[0] == nil, errs[1] == nil, "%q", outs)
	require.Contains(c.t, outs[0]+outs[1], "this plan has been committed already")
}

// killLeader kills the leader of the schedulers.
func (c *cluster) killLeader() {
	var leader struct{ Name string }
	_, err := c.api.Do(c.t.Context(), "GET", "/pd/api/v1/leader", nil, &leader)
	require.NoError(c.t, err)
	at := slices.IndexFunc(c.members, func(m *process.Member) bool { return m.Name == leader.Name })
	require.NoError(c.t, c.members[at].Kill())
	c.ask(c.members[(at+1)%len(c.members)].Role)
}

// received returns the bytes of snapshots that each running store has received, by its own counter.
func (c *cluster) received() map[uint64]float64 {
	bytes := map[uint64]float64{}
	for id := range c.stores {
		bytes[id] = c.receivedBy(id)
	}
	return bytes
}

func (c *cluster) receivedBy(store uint64) float64 {
	bytes, err := c.stores[store].Metric(c.t.Context(), `flotilla_snap_bytes_total{work="receiving"}`)
	if err != nil && strings.HasSuffix(err.Error(), `is ""`) { // the series begins with the first snapshot
		return 0
	}
	require.NoError(c.t, err)
	return bytes
}

func sum(bytes map[uint64]float64) (total float64) {
	for _, n := range bytes {
		total += n
	}
	return total
}
