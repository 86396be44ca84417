package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"syscall"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// A side is one of the clusters under load.
type side interface {
	name() string
	put(ctx context.Context, worker int, key, value []byte) error
	get(ctx context.Context, worker int, key []byte) ([]byte, error)
	commit(ctx context.Context, worker int, pairs []client.Pair) error         // in a transaction, if the side has them
	scan(ctx context.Context, worker int, from []byte, limit int) (int, error) // returns how many rows were read
	tune(ctx context.Context, l load) error                                    // finds the best it can do for this load
	connections() int                                                          // it was tuned to
	cpu() (time.Duration, error)                                               // of its servers
	stores() []*process.Process                                                // that hold the data
	counters(ctx context.Context) (map[string]uint64, error)
	close() error
}

// A reader is a side's get.
type reader func(ctx context.Context, worker int, key []byte) ([]byte, error)

// A viewer is a side whose reads can share a transaction.
type viewer interface {
	view(ctx context.Context, read func(reader) error) error
}

// A transactor is a side that has transactions.
type transactor interface {
	// getLatest is the side's cheapest get that is linearizable for its key.
	getLatest(ctx context.Context, worker int, key []byte) ([]byte, error)

	// modify replaces a value with one that depends on it, and tries again after a conflict.
	modify(ctx context.Context, worker int, key []byte, change modifier) error
}

type modifier func(old []byte) ([]byte, error)

// flotilla is our side: a scheduler and three stores, one client.
type flotilla struct {
	cluster *process.Cluster
	client  *client.Client
	direct  *direct
}

// startFlotilla starts a cluster for raw or for txn keys.
func startFlotilla(ctx context.Context, p plan, engine, keys string, regions int) (f *flotilla, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	cluster, err := process.StartCluster(ctx, process.ClusterOptions{
		Binary: p.binary, Dir: filepath.Join(p.dir, engine, fmt.Sprint(keys, regions)), Stores: 3, Engine: engine, Still: true, Env: p.env,
	})
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, cluster.Kill())
		}
	}()
	if err := cluster.Split(ctx, p.borders(keys, regions)...); err != nil {
		return nil, err
	}
	if err := cluster.SpreadLeaders(ctx, regions); err != nil {
		return nil, err
	}
	d, err := newDirect(ctx, cluster)
	if err != nil {
		return nil, err
	}
	c, err := client.Dial(ctx, []string{cluster.Scheduler.Address}, nil, client.Options{RawOnly: keys == "raw"})
	return &flotilla{cluster, c, d}, err
}

func (f *flotilla) name() string { return "raw" }

func (f *flotilla) put(ctx context.Context, _ int, key, value []byte) error {
	return f.client.Put(ctx, key, value)
}

func (f *flotilla) get(ctx context.Context, _ int, key []byte) ([]byte, error) {
	value, found, err := f.client.Get(ctx, key)
	if err == nil && !found {
		err = fmt.Errorf("%q is not there", key)
	}
	return value, err
}

// commit is what a transaction is compared with: the same keys, put at once.
func (f *flotilla) commit(ctx context.Context, _ int, pairs []client.Pair) error {
	var all errgroup.Group
	for _, p := range pairs {
		all.Go(func() error { return f.client.Put(ctx, p.Key, p.Value) })
	}
	return all.Wait()
}

func (f *flotilla) scan(ctx context.Context, _ int, from []byte, limit int) (rows int, err error) {
	err = f.direct.call(ctx, from, func(store tikvpb.TikvClient, at *kvrpcpb.Context) (*errorpb.Error, error) {
		answer, err := store.RawScan(ctx, &kvrpcpb.RawScanRequest{Context: at, StartKey: from, Limit: uint32(limit)})
		rows = len(answer.GetKvs())
		return answer.GetRegionError(), err
	})
	return rows, err
}

func (f *flotilla) tune(context.Context, load) error { return nil } // shipped as it is

func (f *flotilla) connections() int { return 1 }

func (f *flotilla) cpu() (time.Duration, error) { return f.cluster.CPU() }

func (f *flotilla) stores() (all []*process.Process) {
	for _, s := range f.cluster.Stores {
		all = append(all, s.Process)
	}
	return all
}

func (f *flotilla) servers() *process.Cluster { return f.cluster }

func (f *flotilla) counters(ctx context.Context) (map[string]uint64, error) {
	return f.cluster.Counters(ctx)
}

func (f *flotilla) close() error {
	f.client.Close()
	f.direct.close()
	return f.cluster.Stop(30 * time.Second)
}

// allCPU is the user and system time of a side's servers and of this process, the load.
func allCPU(s side) (time.Duration, error) {
	own, err := ownCPU()
	if err != nil {
		return 0, err
	}
	servers, err := s.cpu()
	return servers + own, err
}

func ownCPU() (time.Duration, error) {
	var own syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &own)
	return time.Duration(own.Utime.Nano() + own.Stime.Nano()), err
}

func sumCPU(processes []*process.Process) (total time.Duration, _ error) {
	for _, p := range processes {
		used, err := p.CPU()
		if err != nil {
			return 0, err
		}
		total += used
	}
	return total, nil
}
