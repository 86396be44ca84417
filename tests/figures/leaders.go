package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

// One client gets and puts random keys, half and half, while the leaders of random regions move.
const (
	movingGoal    = 0.1 // region errors with the watch, against those without, under the steady load
	movingRegions = 500
	movingEvery   = 50 * time.Millisecond // between two transfers of a leader
	movingWorkers = 64
	steadyEvery   = time.Millisecond // between two requests of the steady load
)

func movingKey(region int) []byte { return fmt.Appendf(nil, "moving/%04d", region) }

// movingRun is what one client has met.
type movingRun struct{ requests, moves, regionErrors atomic.Int64 }

// measureMovingLeaders compares clients without and with the watch, in turns on one cluster.
func measureMovingLeaders(binary string, length time.Duration) (err error) {
	dir, err := os.MkdirTemp("", "flotilla-figures-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, cancel := context.WithTimeout(context.Background(), 8*length+10*time.Minute)
	defer cancel()
	c, err := process.StartCluster(ctx, process.ClusterOptions{Binary: binary, Dir: dir, Stores: 3, Still: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Kill()) }()
	var keys [][]byte
	for i := 1; i < movingRegions; i++ {
		keys = append(keys, movingKey(i))
	}
	if err := split(ctx, c.Scheduler.Address, keys); err != nil {
		return err
	}
	if err := c.WaitCaughtUp(ctx); err != nil {
		return err
	}
	t := newTable("load", "watch", "requests a second", "leaders moved", "region errors", "for each move")
	missed := false
	for _, load := range []string{"steady", "saturated"} {
		var perMove [2]float64
		for i := range 4 {
			run, err := loadWhileMoving(ctx, c.Scheduler.Address, client.Options{RawOnly: true, NoWatch: i%2 == 0}, load == "steady", length)
			if err != nil {
				return err
			}
			met := float64(run.regionErrors.Load()) / float64(run.moves.Load())
			perMove[i%2] += met
			t.AppendRow([]any{load, []string{"off", "on"}[i%2], int(float64(run.requests.Load()) / length.Seconds()),
				run.moves.Load(), run.regionErrors.Load(), fmt.Sprintf("%.3f", met)})
		}
		ratio := perMove[1] / perMove[0]
		t.AppendRow([]any{load, "on / off", "", "", "", fmt.Sprintf("%.3f", ratio)})
		t.AppendSeparator()
		missed = missed || load == "steady" && !(ratio <= movingGoal)
	}
	t.Render()
	fmt.Printf("The goal is at most %v under the steady load.\n", movingGoal)
	return missedGoal(missed)
}

// loadWhileMoving measures a new client, after it has run for three seconds and cached every region.
func loadWhileMoving(ctx context.Context, address string, o client.Options, steady bool, length time.Duration) (*movingRun, error) {
	run := new(movingRun)
	o.DialOptions = []grpc.DialOption{grpc.WithStreamInterceptor(run.intercept)}
	kv, err := client.Dial(ctx, []string{address}, nil, o)
	if err != nil {
		return nil, err
	}
	defer kv.Close()
	for warm := time.Now().Add(3 * time.Second); time.Now().Before(warm); {
		for i := range movingRegions {
			if _, _, err := kv.Get(ctx, movingKey(i)); err != nil {
				return nil, err
			}
		}
	}
	run.regionErrors.Store(0)
	tasks, ctx := errgroup.WithContext(ctx)
	end := time.Now().Add(length)
	tasks.Go(func() error { return run.moveLeaders(ctx, address, end) })

	load := measure.Load{Workers: movingWorkers, Duration: length}
	if steady {
		load.Rate = 1 / steadyEvery.Seconds()
	}
	tasks.Go(func() error {
		_, err := load.Run(func(int, time.Time) (err error) {
			if key := movingKey(rand.IntN(movingRegions)); rand.IntN(2) == 0 {
				_, _, err = kv.Get(ctx, key)
			} else if err = kv.Put(ctx, key, make([]byte, 100)); client.IsOutcomeUnknown(err) {
				err = nil // the leader has changed during the write
			}
			run.requests.Add(1)
			return err
		})
		return err
	})
	return run, tasks.Wait()
}

func (r *movingRun) moveLeaders(ctx context.Context, address string, end time.Time) error {
	pd, err := scheduler.New(ctx, []string{address}, scheduler.Options{})
	if err != nil {
		return err
	}
	defer pd.Close()
	web := network.HTTPClient(nil)
	defer web.CloseIdleConnections()
	api := admin.NewClient("http://"+address, web.Do)
	for next := time.Now(); time.Now().Before(end); next = next.Add(movingEvery) {
		time.Sleep(time.Until(next))
		region, err := pd.GetRegion(ctx, movingKey(rand.IntN(movingRegions)))
		if err != nil {
			return err
		}
		to := region.Meta.Peers[rand.IntN(len(region.Meta.Peers))]
		for to.Id == region.Leader.GetId() {
			to = region.Meta.Peers[rand.IntN(len(region.Meta.Peers))]
		}
		_, _, err = api.AddOperator(ctx, admin.OperatorRequest{Name: "transfer-leader", Region: region.Meta.Id, ToStore: to.StoreId})
		if err == nil {
			r.moves.Add(1)
		} else if !errors.As(err, new(*admin.Error)) { // a region may still be busy with its last move
			return err
		}
	}
	return nil
}

// intercept counts the region errors of all kinds in the responses of a stream.
func (r *movingRun) intercept(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer,
	options ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, options...)
	return countingStream{stream, r}, err
}

type countingStream struct {
	grpc.ClientStream
	run *movingRun
}

func (s countingStream) RecvMsg(m any) error {
	if err := s.ClientStream.RecvMsg(m); err != nil {
		return err
	}
	for _, r := range m.(*tikvpb.BatchCommandsResponse).Responses {
		if r.GetRawGet().GetRegionError() != nil || r.GetRawPut().GetRegionError() != nil {
			s.run.regionErrors.Add(1)
		}
	}
	return nil
}
