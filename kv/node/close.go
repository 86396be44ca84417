package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
)

// Close drains and stops the store: it becomes unready, answers the requests in flight until ctx
// ends, and closes listeners, regions and storage in that order. If a layer does not stop in
// time, the layers below it stay open until the process exits.
func (n *Node) Close(ctx context.Context) error { return CloseAll(ctx, n) }

// CloseAll closes stores that stop together. They transfer no leaders to each other, and each
// keeps voting until all have answered their requests in flight.
func CloseAll(ctx context.Context, nodes ...*Node) error {
	leaving := make([]uint64, len(nodes))
	for i, n := range nodes {
		leaving[i] = n.ident.store
	}
	inParallel(nodes, func(n *Node) { n.draining.Do(func() { n.drained = n.drain(ctx, leaving) }) })
	inParallel(nodes, func(n *Node) { n.closing.Do(func() { n.closed = n.close(ctx) }) })
	errs := make([]error, len(nodes))
	for i, n := range nodes {
		errs[i] = n.closed
	}
	return errors.Join(errs...)
}

// Kill stops the store without notice to anyone: its connections break, its leaders stay where they
// are, and requests in flight get no answer. It then closes the storage as Close does.
func (n *Node) Kill(ctx context.Context) error {
	n.draining.Do(func() {
		n.stopping.Store(true)
		n.cancel()
		n.grpc.Stop()
		n.feed.Close()
		n.sequencing.Close(n.ctx)
		if n.drained = n.store.Close(ctx); n.drained == nil { // which ends the requests that wait for Raft
			n.drained = n.server.Drain(ctx)
		}
	})
	return n.Close(ctx)
}

func inParallel(nodes []*Node, do func(*Node)) {
	var running sync.WaitGroup
	for _, n := range nodes {
		running.Go(func() { do(n) })
	}
	running.Wait()
}

// close ends a store that was drained.
func (n *Node) close(ctx context.Context) error {
	n.cancel()
	if err := n.closeServers(ctx); err != nil {
		return err
	}
	if n.store != nil {
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), loopsTimeout)
		defer cancel()
		if err := n.store.Close(limited); err != nil {
			return err
		}
	}
	n.tasks.Wait()
	return cmp.Or(n.drained, n.closeResources())
}

// loopsTimeout bounds the wait for loops that are writing. It is longer than a write to a slow
// disk, and shorter than a process supervisor waits.
const loopsTimeout = 10 * time.Second

// drain ends the watches, transfers this store's leaders to stores that are not leaving, and answers
// the requests in flight.
func (n *Node) drain(ctx context.Context, leaving []uint64) error {
	n.stopping.Store(true)
	if n.feed != nil {
		n.feed.Close()
		defer n.uptime.RecordStop() // after the last response
	}
	if n.store != nil {
		select {
		case <-n.left: // the scheduler takes no more reports
		default:
			n.tasks.Go(func() { n.reports.reportStopping(context.WithoutCancel(ctx)) })
		}
		n.handOver(ctx, leaving)
		draining, drained := context.WithCancel(ctx)
		defer drained()
		n.tasks.Go(func() { n.store.StopWhenStranded(draining) })
	}
	if n.server != nil {
		n.sequencing.Close(ctx) // its last transactions need the server
		if err := n.server.Drain(ctx); err != nil {
			return fmt.Errorf("drain requests: %w", err)
		}
	}
	if n.store != nil {
		if err := n.store.Drain(ctx); err != nil {
			return fmt.Errorf("drain writes: %w", err)
		}
		if _, err := n.kind.Learn(); err != nil { // the next start may be without a scheduler
			return err
		}
	}
	return nil
}

// redirectTime is how long a store still tells clients about the successors of its leaders. Later they
// must guess among the replicas that they have cached. client-go may then wait six seconds for a host
// that was lost and removed a moment ago.
const redirectTime = 500 * time.Millisecond

// handOver transfers this store's leaders, and gives clients time to hear of that.
func (n *Node) handOver(ctx context.Context, leaving []uint64) {
	led := n.countLed()
	left := n.store.TransferLeaders(ctx, leaving...)

	if n.countLed() < led {
		pause := redirectTime
		if deadline, ok := ctx.Deadline(); ok { // most of the time belongs to the requests in flight
			pause = min(pause, time.Until(deadline)/4)
		}
		_ = env.Real().Sleep(ctx, pause)
	}
	if left == 0 { // a leader may have arrived meanwhile
		left = n.store.TransferLeaders(ctx, leaving...)
	}
	if left > 0 {
		n.log.Warn("leader transfer incomplete; the remaining regions will elect new leaders", "regions", left)
	}
}

func (n *Node) countLed() (count int) {
	for range n.store.Led() {
		count++
	}
	return count
}

// closeServers closes the status port and the gRPC server. After an error some requests still run.
func (n *Node) closeServers(ctx context.Context) error {
	n.status.Close()
	if n.grpc == nil {
		if n.listener != nil {
			_ = n.listener.Close() // nothing was served
		}
		return nil
	}
	if err := n.server.Stop(ctx, n.grpc); err != nil {
		return err
	}
	n.server.Close()
	n.detector.Close()
	return nil
}

// closeResources closes everything that the regions used. REQUIRES: nothing runs any more.
func (n *Node) closeResources() (first error) {
	if n.transport != nil {
		first = cmp.Or(first, n.transport.Close())
	}
	if n.scheduler != nil {
		n.scheduler.Close()
	}
	if n.snapshots != nil {
		first = cmp.Or(first, n.snapshots.Close())
	}
	if n.engine != nil {
		n.compacting.Lock() // a requested compaction ends with n.ctx
		first = cmp.Or(first, n.engine.Close())
		n.compacting.Unlock()
	}
	if n.raftLog != nil {
		first = cmp.Or(first, n.raftLog.Close())
	}
	if n.dir != nil {
		n.dir.Close()
	}
	return first
}
