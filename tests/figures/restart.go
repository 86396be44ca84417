package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

// A store with so much in it is restarted.
const (
	restartGoal      = 5 * time.Second
	restartRegions   = 1000
	restartValueSize = 1000
	restartRows      = 1 << 30 / restartValueSize
)

func restartKey(row int) []byte { return fmt.Appendf(nil, "restart/%09d", row) }

// comebacks are restarts of one kind: seconds until the store has answered a read in
// every one of its regions, and seconds of CPU that it took for that.
type comebacks struct {
	how       string
	end       func(*process.Role) error
	took, cpu []float64
}

// measureRestarts prints how long a store of each engine takes to come back.
func measureRestarts(binary string, engines []string, times int) error {
	t := newTable("restart of a store with 1 GiB in 1,000 regions, from exec until it has answered in each", "goal", "measured", "its CPU")
	missed := false
	for _, engine := range engines {
		kinds := []*comebacks{
			{how: "asked to stop", end: func(r *process.Role) error { return r.Stop(time.Minute) }},
			{how: "killed", end: func(r *process.Role) error { return r.Kill() }},
		}
		if err := restarts(binary, engine, times, kinds); err != nil {
			return fmt.Errorf("%s: %w", engine, err)
		}
		for _, kind := range kinds {
			took := measure.SpreadOf(kind.took)
			t.AppendRow([]any{engine + ", " + kind.how, restartGoal, took.String() + " s", measure.SpreadOf(kind.cpu).String() + " s"})
			missed = missed || took.Median > restartGoal.Seconds()
		}
	}
	t.Render()
	return missedGoal(missed)
}

// restarts fills a cluster of three stores and restarts the one that leads.
func restarts(binary, engine string, times int, kinds []*comebacks) (err error) {
	dir, err := os.MkdirTemp("", "flotilla-figures-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Minute)
	defer cancel()
	c, err := process.StartCluster(ctx, process.ClusterOptions{Binary: binary, Dir: dir, Stores: 3, Engine: engine, Still: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Kill()) }()
	if err := fillRegions(ctx, c); err != nil {
		return err
	}
	for range times {
		for _, kind := range kinds {
			if err := c.WaitCaughtUp(ctx); err != nil {
				return err
			}
			if err := restart(ctx, c, kind); err != nil {
				return err
			}
		}
	}
	return nil
}

// fillRegions makes the regions, and puts the same into each of them.
func fillRegions(ctx context.Context, c *process.Cluster) error {
	var keys [][]byte
	for i := 1; i < restartRegions; i++ {
		keys = append(keys, restartKey(i*restartRows/restartRegions))
	}
	if err := split(ctx, c.Scheduler.Address, keys); err != nil {
		return err
	}
	kv, err := client.Dial(ctx, []string{c.Scheduler.Address}, nil, client.Options{RawOnly: true, Budget: time.Minute})
	if err != nil {
		return err
	}
	defer kv.Close()
	const batch = 500
	fill, ctx := errgroup.WithContext(ctx)
	fill.SetLimit(8)
	for from := 0; from < restartRows; from += batch {
		fill.Go(func() error {
			random := rand.NewChaCha8([32]byte{byte(from), byte(from >> 8), byte(from >> 16)})
			var pairs []client.Pair
			for row := from; row < min(from+batch, restartRows); row++ {
				value := make([]byte, restartValueSize)
				_, _ = random.Read(value) // it never fails
				pairs = append(pairs, client.Pair{Key: restartKey(row), Value: value})
			}
			return kv.BatchPut(ctx, pairs, 0)
		})
	}
	return fill.Wait()
}

// restart ends the store that leads most regions, starts it again, and reads a key of
// each region there.
func restart(ctx context.Context, c *process.Cluster, kind *comebacks) error {
	pd, err := scheduler.New(ctx, []string{c.Scheduler.Address}, scheduler.Options{})
	if err != nil {
		return err
	}
	defer pd.Close()
	regions, err := pd.ScanRegions(ctx, nil, nil, 0)
	if err != nil {
		return err
	}
	leads := map[uint64]int{}
	for _, r := range regions {
		leads[r.Leader.GetStoreId()]++
	}
	var store *process.Role
	var id uint64
	for _, role := range c.Stores {
		status, err := role.StoreStatus(ctx)
		if err != nil {
			return err
		}
		if store == nil || leads[status.StoreID] > leads[id] {
			store, id = role, status.StoreID
		}
	}
	if err := kind.end(store); err != nil {
		return err
	}
	begin := time.Now()
	if err := store.Restart(); err != nil {
		return err
	}
	conn, err := grpc.NewClient(store.Address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: 10 * time.Millisecond, Multiplier: 1, MaxDelay: 10 * time.Millisecond}, MinConnectTimeout: time.Second}),
		grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // it has nothing left to say
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	reads, ctx := errgroup.WithContext(ctx)
	for _, r := range regions {
		reads.Go(func() error { return readAt(ctx, tikvpb.NewTikvClient(conn), r, id) })
	}
	if err := reads.Wait(); err != nil {
		return err
	}
	took := time.Since(begin)
	cpu, err := store.CPU()
	kind.took, kind.cpu = append(kind.took, took.Seconds()), append(kind.cpu, cpu.Seconds())
	return err
}

// readAt reads a key of a region from its replica on a store, until that answers.
func readAt(ctx context.Context, kv tikvpb.TikvClient, r *scheduler.Region, store uint64) error {
	ask := &kvrpcpb.RawGetRequest{Key: r.Meta.StartKey, Context: &kvrpcpb.Context{
		RegionId: r.Meta.Id, RegionEpoch: r.Meta.RegionEpoch, ReplicaRead: true,
	}}
	if len(ask.Key) == 0 {
		ask.Key = restartKey(0)
	}
	for _, p := range r.Meta.Peers {
		if p.StoreId == store {
			ask.Context.Peer = p
		}
	}
	for {
		answer, err := kv.RawGet(ctx, ask)
		switch {
		case err != nil:
			return err
		case answer.RegionError == nil && (answer.NotFound || answer.Error != ""):
			return fmt.Errorf("region %d does not hold its first key: %s", r.Meta.Id, answer.Error)
		case answer.RegionError == nil:
			return nil
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("region %d: %w; the last answer was %v", r.Meta.Id, ctx.Err(), answer.RegionError)
		}
	}
}
