package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

// The goals of reads on followers: the CPU of all processes for a get, against a get on the leader.
const (
	staleReadGoal    = 1.1
	followerReadGoal = 1.6

	readKeys    = 20_000
	readRegions = 16
	readRun     = 3 * time.Second
)

func readKey(i, of int) []byte { return fmt.Appendf(nil, "read/%09d", i*readKeys/of) }

// withTxnCluster starts three stores with so many transactional regions, and calls use.
func withTxnCluster(binary, engine string, regions int, use func(context.Context, *process.Cluster, *client.Client) error) (err error) {
	dir, err := os.MkdirTemp("", "flotilla-figures-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Minute)
	defer cancel()
	c, err := process.StartCluster(ctx, process.ClusterOptions{
		Binary: binary, Dir: dir, Stores: 3, Engine: engine, Still: true,
		Env: []string{"FLOTILLA_RAFTSTORE_CONSISTENCY_CHECK_CYCLE=0s"}, // it would wake one of 10,000 regions every nine seconds
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Kill()) }()
	kv, err := client.Dial(ctx, c.Endpoints(), nil, client.Options{})
	if err != nil {
		return err
	}
	defer kv.Close()
	for first := 0; first < readKeys && err == nil; first += 1000 {
		err = kv.Update(ctx, func(tx *client.Tx) (err error) {
			for i := first; i < first+1000 && err == nil; i++ {
				err = tx.Put(readKey(i, readKeys), make([]byte, 128))
			}
			return err
		})
	}
	if err != nil {
		return err
	}
	var keys [][]byte
	for i := 1; i < regions; i++ {
		keys = append(keys, fmt.Appendf(readKey(i, regions), "/%09d", i))
	}
	if err := splitKind(ctx, c.Scheduler.Address, keys, false); err != nil {
		return err
	}
	return use(ctx, c, kv)
}

// measureReplicaReads loads one cluster in turns. A follower read and its counterpart on the leader
// take a new timestamp. A stale read and its counterpart read at one old timestamp.
func measureReplicaReads(binary, engine string, pairs int) error {
	t := newTable(fmt.Sprintf("CPU of all processes a get, %d regions", readRegions), "clients", "goal", "ratio", "leader", "follower", "on followers")
	missed := false
	err := withTxnCluster(binary, engine, readRegions, func(ctx context.Context, c *process.Cluster, kv *client.Client) error {
		if err := c.SpreadLeaders(ctx, readRegions); err != nil {
			return err
		}
		old, err := kv.Now(ctx)
		if err != nil {
			return err
		}
		for _, kind := range []struct {
			name, outcome string
			at            client.Timestamp
			clients       int
			goal          float64
		}{
			{"stale read", "closed", old, 64, staleReadGoal},
			{"follower read", "asked", 0, 64, followerReadGoal},
			{"follower read", "asked", 0, 256, followerReadGoal}, // more reads share a call between stores
		} {
			views := [2]client.ViewOptions{{At: kind.at}, {At: kind.at, Replica: client.Follower}}
			var shares [2][]float64
			costs, err := measure.AlternateWarm(pairs, func(i int) (float64, error) {
				cost, share, err := getCost(ctx, c, kv, kind.clients, views[i], kind.outcome)
				shares[i] = append(shares[i], share)
				return cost, err
			})
			if err != nil {
				return err
			}

			leader, follower := costs[0], costs[1]
			ratio := measure.Ratio(follower, leader)
			share := measure.SpreadOf(shares[1][1:]) // without the warm-up
			t.AppendRow([]any{kind.name, kind.clients, kind.goal, ratio, measure.SpreadOf(leader).String() + " us", measure.SpreadOf(follower).String() + " us", share})
			missed = missed || ratio.Median > kind.goal || share.Median < 0.95
		}
		return nil
	})
	if err != nil {
		return err
	}
	t.Render()
	return missedGoal(missed)
}

// getCost reads for a while. It returns the microseconds of CPU that all processes, this one included,
// took for each get, and the share of the gets that the stores have counted with an outcome.
func getCost(ctx context.Context, c *process.Cluster, kv *client.Client, readers int, o client.ViewOptions, outcome string) (cost, share float64, _ error) {
	sample := func() (cpu time.Duration, served float64, err error) {
		for _, s := range c.Stores {
			n, failed := s.Metric(ctx, fmt.Sprintf("flotilla_txn_replica_reads_total{outcome=%q}", outcome))
			served, err = served+n, errors.Join(err, failed)
		}
		cpu, failed := allCPU(c)
		return cpu, served, errors.Join(err, failed)
	}
	cpuBefore, servedBefore, err := sample()
	if err != nil {
		return 0, 0, err
	}

	gets, err := measure.Load{Workers: readers, Duration: readRun}.Run(func(int, time.Time) error {
		return kv.ViewWith(ctx, o, func(tx *client.Tx) error {
			_, found, err := tx.Get(ctx, readKey(rand.IntN(readKeys), readKeys))
			if err == nil && !found {
				err = errors.New("a key is missing")
			}
			return err
		})
	})
	if err != nil {
		return 0, 0, err
	}

	cpu, served, err := sample()
	n := float64(gets.Requests)
	return float64((cpu - cpuBefore).Microseconds()) / n, (served - servedBefore) / n, err
}
