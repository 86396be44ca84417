package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	heartbeatsAMinute = 100_000
	fakeStores        = 50
	fakeRegionBytes   = 200 << 20 // too large to merge
	acceptedReports   = `flotilla_scheduler_heartbeats_total{of="region",result="ok"}`
)

// fleet is fake stores with a connection and a heartbeat stream each. Their regions are spread
// evenly, and they ignore the scheduler's commands.
type fleet struct {
	scheduler *process.Role
	regions   int
	stores    []fakeStore
	sent      int // region heartbeats
}

type fakeStore struct {
	meta   *metapb.Store
	port   net.Listener // reserves the store's address
	client *client.Client
	stream *client.HeartbeatStream
}

func measureHeartbeats(binary string, regions int) error {
	return withScheduler(binary, func(ctx context.Context, scheduler *process.Role) error {
		f := &fleet{scheduler: scheduler, regions: regions}
		defer f.close()
		if err := f.start(ctx); err != nil {
			return err
		}
		t := newTable(fmt.Sprintf("the scheduler with %d regions on %d stores", regions, fakeStores), "time", "CPU", "of a core", "memory")
		for _, round := range []struct {
			what  string
			every time.Duration
		}{
			{"all regions are reported at once, and are new", 0},
			{fmt.Sprintf("%d heartbeats a minute, first round", heartbeatsAMinute), time.Minute / heartbeatsAMinute},
			{"second round", time.Minute / heartbeatsAMinute},
			{"all regions are reported at once again", 0},
		} {
			took, cpu, err := cost(scheduler, func() error { return f.reportAll(ctx, round.every) })
			if err != nil {
				return err
			}
			memory, err := scheduler.Memory()
			if err != nil {
				return err
			}
			t.AppendRow(table.Row{round.what, took.Round(time.Millisecond), cpu, fmt.Sprintf("%.1f %%", 100*cpu.Seconds()/took.Seconds()), mib(memory)})
		}
		t.Render()
		return nil
	})
}

// start registers the stores and bootstraps the cluster.
func (f *fleet) start(ctx context.Context) error {
	for range fakeStores {
		port, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		c, err := client.New(ctx, []string{f.scheduler.Address}, client.Options{})
		if err != nil {
			return errors.Join(err, port.Close())
		}
		meta := &metapb.Store{Address: port.Addr().String(), XXX_unrecognized: kind.AppendLevel(nil, kind.Level)}
		f.stores = append(f.stores, fakeStore{meta, port, c, c.Heartbeats(ctx, func(*pdpb.RegionHeartbeatResponse) {})})
		if meta.Id, err = c.AllocID(ctx, 1); err != nil {
			return err
		}
		if err := c.PutStore(ctx, meta); err != nil {
			return err
		}
	}
	founder := f.stores[0]
	id, err := founder.client.AllocID(ctx, 4)
	if err != nil {
		return err
	}
	first := f.region(id, 0)
	first.RegionEpoch.Version = 1
	return founder.client.Bootstrap(ctx, founder.meta, first)
}

func (f *fleet) close() {
	for _, s := range f.stores {
		s.client.Close()
		_ = s.port.Close() // it has accepted nothing
	}
}

// region returns a region without bounds. Its first peer is on the store at index leader.
func (f *fleet) region(id uint64, leader int) *metapb.Region {
	r := &metapb.Region{Id: id, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 2}}
	for i := range 3 {
		r.Peers = append(r.Peers, &metapb.Peer{Id: id + 1 + uint64(i), StoreId: f.stores[(leader+i)%fakeStores].meta.Id})
	}
	return r
}

// reportAll sends a heartbeat of every region, and waits until the scheduler has accepted them.
func (f *fleet) reportAll(ctx context.Context, every time.Duration) error {
	bound := func(i int) []byte {
		if i%f.regions == 0 {
			return nil
		}
		return fmt.Appendf(nil, "table/0042/row/%016d", i)
	}
	began, storesDue := time.Now(), time.Time{}
	for i := range f.regions {
		time.Sleep(time.Until(began.Add(time.Duration(i) * every)))
		now := time.Now()
		if now.After(storesDue) {
			if err := f.reportStores(ctx); err != nil {
				return err
			}
			storesDue = now.Add(10 * time.Second)
		}
		r := f.region(1<<32+4*uint64(i), i) // above the ids that the scheduler allocates
		r.StartKey, r.EndKey = bound(i), bound(i+1)
		f.stores[i%fakeStores].stream.Send(&pdpb.RegionHeartbeatRequest{
			Region: r, Leader: r.Peers[0], Term: 6, ApproximateSize: fakeRegionBytes, ApproximateKeys: 1 << 20,
			BytesWritten: 1 << 10, KeysWritten: 10, BytesRead: 1 << 12, KeysRead: 40,
			Interval: &pdpb.TimeInterval{StartTimestamp: uint64(now.Unix() - 60), EndTimestamp: uint64(now.Unix())},
		})
		f.sent++
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err := process.Poll(ctx, 50*time.Millisecond, func() error {
		accepted, err := f.scheduler.Metric(ctx, acceptedReports)
		if err == nil && int(accepted) < f.sent {
			err = fmt.Errorf("the scheduler has accepted %.0f of %d heartbeats", accepted, f.sent)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%w:\n%s", err, f.scheduler.Tail(5))
	}
	return nil
}

func (f *fleet) reportStores(ctx context.Context) error {
	replicas := 3 * f.regions / fakeStores
	used := uint64(replicas) * fakeRegionBytes
	for _, s := range f.stores {
		stats := &pdpb.StoreStats{StoreId: s.meta.Id, RegionCount: uint32(replicas), UsedSize: used, Available: used + 1<<40, Capacity: 2*used + 1<<40}
		if _, err := s.client.StoreHeartbeat(ctx, stats, nil); err != nil {
			return err
		}
	}
	return nil
}
