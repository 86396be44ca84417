package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// closingLagGoal is how far the closed time of idle regions may be behind.
const closingLagGoal = 2500 * time.Millisecond

// measureClosing compares an idle cluster without and with demand for closed times. A region that
// wakes sends Raft messages, so their number shows whether any has.
func measureClosing(binary, engine string, regions int, settle time.Duration) error {
	return withTxnCluster(binary, engine, regions, func(ctx context.Context, c *process.Cluster, _ *client.Client) error {
		var stores []tikvpb.TikvClient
		for _, s := range c.Stores {
			conn, err := grpc.NewClient(s.Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
			if err != nil {
				return err
			}
			defer func() { _ = conn.Close() }() // all calls have returned
			stores = append(stores, tikvpb.NewTikvClient(conn))
		}
		if err := awaitSleep(ctx, c, settle); err != nil {
			return err
		}
		quiet, _, err := idleCost(ctx, c, func() error { return pause(ctx, 2*settle) })
		if err != nil {
			return err
		}
		if _, err := worstLag(ctx, stores, 3*time.Second); err != nil { // the demand begins
			return err
		}
		var lag time.Duration
		closing, messages, err := idleCost(ctx, c, func() (err error) {
			lag, err = worstLag(ctx, stores, 2*settle)
			return err
		})
		if err != nil {
			return err
		}
		t := newTable(fmt.Sprintf("closing %d idle regions x 3", regions), "goal", "measured")
		t.AppendRow([]any{"Raft messages of regions", 0, messages})
		t.AppendRow([]any{"largest lag of a store's safe time", closingLagGoal, lag.Round(time.Millisecond)})
		t.AppendRow([]any{"CPU of all processes without demand", "", fmt.Sprintf("%.1f %% of a core", 100*quiet)})
		t.AppendRow([]any{"CPU added for each store, polling included", "", fmt.Sprintf("%.2f %% of a core", 100*(closing-quiet)/3)})
		t.Render()
		return missedGoal(messages > 0 || lag > closingLagGoal)
	})
}

// awaitSleep returns when no region has sent a message for as long as settle.
func awaitSleep(ctx context.Context, c *process.Cluster, settle time.Duration) error {
	for {
		if _, messages, err := idleCost(ctx, c, func() error { return pause(ctx, settle) }); err != nil || messages == 0 {
			return err
		}
	}
}

// idleCost returns the cores that a cluster has used during a call, and the messages of its regions.
func idleCost(ctx context.Context, c *process.Cluster, during func() error) (cores float64, messages uint64, _ error) {
	before, countErr := c.Counters(ctx)
	cpuBefore, cpuErr := c.CPU()
	began := time.Now()
	if err := errors.Join(countErr, cpuErr, during()); err != nil {
		return 0, 0, err
	}
	cpu, cpuErr := c.CPU()
	took := time.Since(began)
	after, countErr := c.Counters(ctx)
	return (cpu - cpuBefore).Seconds() / took.Seconds(), after["messages"] - before["messages"], errors.Join(cpuErr, countErr)
}

// worstLag asks the stores for their safe times for a while, and returns the largest age. The pause
// is not a divisor of the stores' interval, so the samples cover all of it.
func worstLag(ctx context.Context, stores []tikvpb.TikvClient, watch time.Duration) (worst time.Duration, err error) {
	for end := time.Now().Add(watch); err == nil && time.Now().Before(end); err = pause(ctx, 1130*time.Millisecond) {
		for _, store := range stores {
			a, err := store.GetStoreSafeTS(ctx, &kvrpcpb.StoreSafeTSRequest{})
			if err != nil {
				return 0, err
			}
			worst = max(worst, time.Since(client.Timestamp(a.SafeTs).Time()))
		}
	}
	return worst, err
}

func pause(ctx context.Context, d time.Duration) error {
	time.Sleep(d)
	return ctx.Err()
}
