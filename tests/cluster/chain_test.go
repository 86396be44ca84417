//go:build unix

package cluster

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

const restoredMoments = 20

// moment is a timestamp, and what a read at it has found.
type moment struct {
	at   client.Timestamp
	keys contents
	rank float64
}

// moments is a random sample of a run's times. They are read during the run, because their versions
// are collected a second later.
type moments struct {
	random  *rand.Rand
	chosen  []moment // those of the lowest ranks
	offered atomic.Uint64
}

func newMoments() *moments { return &moments{random: rand.New(rand.NewPCG(*seed, 6000))} }

// offer draws a time between two marks: a commit, the timestamp before one, or any. The further
// apart the marks are, as during a fault, the more likely it stays in the sample.
func (m *moments) offer(ctx context.Context, c bulk.Cluster, after, upTo client.Timestamp, commits []client.Timestamp) (err error) {
	defer m.offered.Add(1)
	commit, width := commits[m.random.IntN(len(commits))], uint64(upTo-after)
	times := []client.Timestamp{commit, commit - 1, upTo - client.Timestamp(m.random.Uint64N(width))}
	drawn := moment{at: times[m.random.IntN(len(times))], rank: m.random.ExpFloat64() / float64(width)}
	i, _ := slices.BinarySearchFunc(m.chosen, drawn, func(a, b moment) int { return cmp.Compare(a.rank, b.rank) })
	if i == restoredMoments {
		return nil
	}
	if drawn.keys, err = scanPrefix(ctx, c, drawn.at, ""); err == nil {
		m.chosen = slices.Insert(m.chosen[:min(len(m.chosen), restoredMoments-1)], i, drawn)
	}
	return err
}

// chain is a process of backup follow, and its directory.
type chain struct {
	*process.Process
	url string
}

// startChain returns when the full backup is complete.
func startChain(t *testing.T, s *stage) *chain {
	binary, err := process.Binary()
	check(t, err)
	c := &chain{url: t.TempDir()}
	c.Process, err = process.Start(process.Command{Name: "follow", Dir: s.dir, Path: binary, Env: []string{"XDG_STATE_HOME=" + t.TempDir()},
		Args: []string{"backup", "follow", c.url, "--interval", "300ms", "--scheduler", s.Scheduler.Address}})
	check(t, err)
	t.Cleanup(func() { _ = c.Kill() })
	_, err = c.Line(within(t, 30*time.Second))
	check(t, err)
	return c
}

// kill is a fault that lasts until restart. While it lasts, only the chain's hold keeps the versions
// that the next layer needs.
func (c *chain) kill(int) (what string, begin, end func() error) {
	return "kill backup follow", func() error {
		if err := c.Kill(); err != nil || c.ExitCode() == -1 {
			return err
		}
		return fmt.Errorf("it had ended by itself:\n%s", c.Tail(10))
	}, nothing
}

// restart starts the killed command again, which needs the scheduler.
func (c *chain) restart(t *testing.T) {
	again, err := c.Again()
	check(t, err)
	c.Process = again
	_, err = c.Line(within(t, 30*time.Second))
	check(t, err)
}

// finish stops the command once the chain reaches a timestamp. It must be the only chain, without a gap.
func (c *chain) finish(t *testing.T, at uint64) {
	ctx := within(t, 15*time.Second)
	check(t, process.Poll(ctx, 50*time.Millisecond, func() error {
		list, err := backup.List(ctx, c.url)
		if err != nil {
			return err
		}
		if len(list) != 1 || len(list[0].Restorable) != 1 || list[0].Restorable[0].ToTimestamp < at {
			return fmt.Errorf("not one chain up to %d: %+v\n%s", at, list, c.Tail(10))
		}
		t.Logf("the chain has %d layers", list[0].Layers)
		return nil
	}))
	check(t, c.Stop(time.Minute))
}

func (c *chain) restore(t *testing.T, chosen []moment) {
	engines := []string{"badger", "pebble"}
	for first, engine := range engines {
		target := startOneStore(t, engine)
		cluster := bulk.Cluster{KV: dial(t, target, client.Options{}), Transactional: true}
		for i := first; i < len(chosen); i += len(engines) {
			ctx, prefix, m := within(t, time.Minute), fmt.Sprintf("%02d/", i), chosen[i]
			cmd := exec.CommandContext(ctx, c.Path, "restore", c.url, "--at", fmt.Sprint(m.at), "--to-prefix", prefix, "--scheduler", target.Scheduler.Address)
			cmd.Env = append(os.Environ(), c.Env...)
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v: %v\n%s", cmd, err, out)
			}
			restored, err := scanPrefix(ctx, cluster, 0, prefix)
			check(t, err)
			if err := restored.compare(m.keys); err != nil || restored.money() != watchedAccounts*bankBalance {
				t.Errorf("restored to %d on %s, the bank has %d: %v", m.at, engine, restored.money(), err)
			}
		}
	}
	t.Logf("%d moments restored", len(chosen))
}
