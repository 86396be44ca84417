//go:build linux

package clients

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/process"
)

func TestCampaign(t *testing.T) {
	requireFlag(t)
	for _, finding := range runCampaign(t, *scale, slices.Concat(installed(t, python), installed(t, typescript))) {
		t.Error(finding)
	}
}

type campaign struct {
	t      *testing.T
	ctx    context.Context
	scale  int // multiplies the goals
	random *rand.Rand

	cluster   *process.Production
	app       *process.App
	client    *client.Client
	workloads []*workload
	history   *history
	findings  findings

	kills    int
	goWrites atomic.Int64 // guarded writes of the Go client
}

// runCampaign runs a workload for each installation, and returns the violations. It ends at the
// first violation, or when the goals are reached.
func runCampaign(t *testing.T, scale int, installations []*installation) []string {
	t.Logf("seed %d", *seed)
	began := time.Now()
	c := &campaign{t: t, ctx: t.Context(), scale: scale, random: rand.New(rand.NewPCG(*seed, 0))}
	c.startCluster()
	stopBackground := c.startBackground()
	defer stopBackground()

	folder, token := connections(c.cluster, c.app)
	for i, in := range installations {
		name, env := in.language+"-folder", folder
		if i%2 == 1 {
			name, env = in.language+"-token", token
		}
		c.workloads = append(c.workloads, startWorkload(t, in, name, env, &c.findings))
	}

	c.injectFaults()
	c.stopWorkloads()
	stopBackground()
	if !c.failed() {
		c.audit()
	}

	t.Logf("%d kills of gateways in %.0f seconds; the Go client has made %d guarded writes\n%s",
		c.kills, time.Since(began).Seconds(), c.goWrites.Load(), countsTable(c.workloads, scale))
	return c.findings.list()
}

func (c *campaign) startCluster() {
	t := c.t
	ctx, cancel := context.WithTimeout(c.ctx, wait.Deadline)
	defer cancel()

	var err error
	c.cluster, err = process.StartProduction(ctx, process.ProductionOptions{Binary: binary(t), Dir: t.TempDir(), SeparateRoles: true})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.cluster.Kill()) })

	_, err = c.cluster.Run(ctx, "access", "token", "enable")
	require.NoError(t, err)
	c.app, err = c.cluster.AddApp(ctx, "shop", "--token")
	require.NoError(t, err)
	c.client, err = client.DialDir(ctx, c.app.Dir, client.Options{})
	require.NoError(t, err)
	t.Cleanup(c.client.Close)

	require.NoError(t, c.client.Update(ctx, func(tx *client.Tx) error {
		for key, value := range openingKeys() {
			if err := tx.Put([]byte(key), []byte(value)); err != nil {
				return err
			}
		}
		return nil
	}))
	c.splitAt(ctx, "counter/")
	require.NoError(t, c.cluster.StopBalancing(ctx)) // killDuringCommits chooses the leaders

	// The history must begin after the cluster's first watch, or it would begin with a reset.
	for _, err := range c.client.Watch(ctx, client.Watch{}) {
		require.NoError(t, err)
		break
	}
	c.history = newHistory(c.now(), &c.findings)
}

// splitAt makes transfers and jobs span two regions, so that a killed gateway leaves commits half done.
func (c *campaign) splitAt(ctx context.Context, key string) {
	keyspace, err := c.client.Keyspace(ctx)
	require.NoError(c.t, err)

	bound := mvcc.EncodeKey(slices.Concat(keyspace.TxnPrefix, []byte(key)))
	_, _, err = c.cluster.Admin().SplitRegions(ctx, []string{fmt.Sprintf("%x", bound)})
	require.NoError(c.t, err)
}

// startBackground follows the history, and competes for the lock.
func (c *campaign) startBackground() (stop func()) {
	ctx, cancel := context.WithCancel(c.ctx)
	var running sync.WaitGroup
	for _, task := range []func() error{
		func() error { return c.history.follow(ctx, c.client, 0) },
		func() error { return holdLocks(ctx, c.client, &c.goWrites) },
	} {
		running.Go(func() {
			if err := task(); ctx.Err() == nil {
				c.findings.add("the Go client has failed", "%v", err)
			}
		})
	}

	return func() {
		cancel()
		running.Wait()
	}
}

func (c *campaign) injectFaults() {
	c.awaitWatchers(c.now())
	c.freeze()

	c.repeatUntil(lossGoals, func() {
		for _, kill := range []func(){c.killDuringCommits, c.killSome} {
			kill()
			c.awaitProgress("after a kill")
		}
	})
	c.repeatUntil(workGoals, func() { c.awaitProgress("without a kill") })
	c.awaitAll("leave the lock to the Go client", func(*workload) bool { return c.goWrites.Load() >= int64(c.scale) })
}

// repeatUntil breaks the lock and runs a round, until the goals are reached or there is a violation.
func (c *campaign) repeatUntil(g goals, round func()) {
	deadline := time.Now().Add(wait.Deadline * time.Duration(2+c.scale))
	for !c.failed() {
		c.breakLock()
		round()

		for _, w := range c.workloads {
			w.findReceipts(c.history)
		}
		missed := g.missed(c.workloads, c.scale)
		if len(missed) == 0 {
			return
		}
		if time.Now().After(deadline) {
			c.findings.add("missed goals", "%q", missed)
		}
	}
}

// stopWorkloads waits until the workers have ended and the queue is empty. The watchers continue.
func (c *campaign) stopWorkloads() {
	if c.failed() {
		return
	}

	for _, w := range c.workloads {
		require.NoError(c.t, syscall.Kill(w.PID(), syscall.SIGTERM))
	}
	c.awaitAll("stop", func(w *workload) bool { return w.stopped })
}

func (c *campaign) audit() {
	ctx, cancel := context.WithTimeout(c.ctx, wait.Deadline)
	defer cancel()

	end := c.now()
	require.NoError(c.t, c.history.follow(ctx, c.client, end))

	final := map[string]string{}
	require.NoError(c.t, c.client.ViewAt(ctx, end, func(tx *client.Tx) error {
		for pair, err := range tx.Range(ctx, client.Scan{}) {
			if err != nil {
				return err
			}
			final[string(pair.Key)] = string(pair.Value)
		}
		return nil
	}))

	c.awaitWatchers(end)
	audit(c.workloads, c.history, final)
	require.NoError(c.t, c.cluster.Exited())
}

// awaitProgress waits until every workload has completed further transfers. They must outnumber its
// workers, whose responses may have arrived before the fault.
func (c *campaign) awaitProgress(when string) {
	const further = 4
	transfers := func(w *workload) int { return w.counts["idempotent done"] + w.counts["plain done"] }

	before := map[*workload]int{}
	for _, w := range c.workloads {
		w.read(c.t)
		before[w] = transfers(w)
	}
	c.awaitAll("make transfers "+when, func(w *workload) bool { return transfers(w) >= before[w]+further })
}

func (c *campaign) awaitWatchers(at client.Timestamp) {
	c.awaitAll("watch up to the present", func(w *workload) bool { return w.mark >= at })
}

// awaitAll waits until a condition holds for all workloads, or until there is a violation.
func (c *campaign) awaitAll(what string, holds func(*workload) bool) {
	wait.NoError(c.t, "the workloads "+what, func() (err error) {
		for _, w := range c.workloads {
			w.read(c.t)
			if !holds(w) {
				err = fmt.Errorf("%s does not: %v", w.Name, w.counts)
			}
		}
		if c.failed() {
			return nil
		}
		return err
	})
}

func (c *campaign) failed() bool { return len(c.findings.list()) > 0 }

func (c *campaign) now() client.Timestamp {
	now, err := c.client.Now(c.ctx)
	require.NoError(c.t, err)
	return now
}
