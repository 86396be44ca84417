package client

import (
	"context"
	"sync"

	"github.com/pingcap/kvproto/pkg/pdpb"
)

// HeartbeatStream carries the reports of one store's leaders to the scheduler, and the
// scheduler's commands back.
type HeartbeatStream struct {
	c      *Client
	ctx    context.Context
	cancel context.CancelFunc
	handle func(*pdpb.RegionHeartbeatResponse)

	mu          sync.Mutex
	queue       []uint64 // regions with a report that is not sent, oldest first
	reports     map[uint64]*pdpb.RegionHeartbeatRequest
	wake        chan struct{} // capacity one
	onReconnect func()
}

// Heartbeats opens the stream and reopens it after failures, until ctx ends or Close is
// called. One goroutine calls handle for every response except keep-alives. The response
// to a rejected report has an error in its header.
func (c *Client) Heartbeats(ctx context.Context, handle func(*pdpb.RegionHeartbeatResponse)) *HeartbeatStream {
	h := &HeartbeatStream{
		c: c, handle: handle,
		reports: make(map[uint64]*pdpb.RegionHeartbeatRequest), wake: make(chan struct{}, 1),
	}
	h.ctx, h.cancel = context.WithCancel(ctx)
	context.AfterFunc(c.ctx, h.cancel)
	c.task(h.run)
	return h
}

// OnReconnect sets a function to call after the stream was reopened. The scheduler's
// leader may have changed, so f should report all regions again.
func (h *HeartbeatStream) OnReconnect(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.onReconnect = f
}

// Send queues a report without blocking, replacing any unsent report of the same region.
// The stream takes ownership of the report and sets its header.
func (h *HeartbeatStream) Send(report *pdpb.RegionHeartbeatRequest) {
	id := report.GetRegion().GetId()
	h.mu.Lock()
	if _, queued := h.reports[id]; !queued {
		h.queue = append(h.queue, id)
	}
	h.reports[id] = report
	h.mu.Unlock()
	h.signal()
}

// Close ends the stream.
func (h *HeartbeatStream) Close() { h.cancel() }

func (h *HeartbeatStream) signal() {
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

func (h *HeartbeatStream) next() *pdpb.RegionHeartbeatRequest {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.queue) == 0 {
		return nil
	}
	id := h.queue[0]
	h.queue = h.queue[1:]
	report := h.reports[id]
	delete(h.reports, id)
	return report
}

func (h *HeartbeatStream) run() {
	defer h.cancel()
	pause, again := firstPause, false
	for h.ctx.Err() == nil {
		healthy, err := h.session(again)
		if h.ctx.Err() != nil {
			return
		}
		if healthy {
			pause = firstPause
		}
		if healthy || !again { // do not log every retry during an outage
			h.c.o.Logger.Warn("heartbeat stream lost, opening another", "err", err)
		}
		_ = h.c.o.Env.Sleep(h.ctx, pause)
		pause, again = min(2*pause, lastPause), true
	}
}

// session runs one stream until it ends. healthy reports whether it sent a report.
func (h *HeartbeatStream) session(again bool) (healthy bool, err error) {
	limited, cancel := context.WithTimeout(h.ctx, tryTimeout)
	m, err := h.c.members.leader(limited)
	cancel()
	if err != nil {
		return false, err
	}
	ctx, end := context.WithCancel(h.ctx)
	defer end()
	stream, err := m.pd.RegionHeartbeat(ctx)
	if err != nil {
		h.c.members.suspect(m)
		return false, err
	}
	defer h.c.members.suspect(m) // the leader may have changed
	h.mu.Lock()
	onReconnect := h.onReconnect
	h.mu.Unlock()
	if again && onReconnect != nil {
		onReconnect()
	}
	lost := make(chan error, 1)
	h.c.task(func() { lost <- h.receive(stream) })
	for {
		for report := h.next(); report != nil; report = h.next() {
			report.Header = h.c.header()
			if err := stream.Send(report); err != nil {
				end()
				return healthy, <-lost // the stream's own error
			}
			healthy = true
		}
		select {
		case <-h.wake:
		case err := <-lost:
			return healthy, err
		}
	}
}

func (h *HeartbeatStream) receive(stream pdpb.PD_RegionHeartbeatClient) error {
	for {
		resp, err := stream.Recv()
		if err != nil {
			return err
		}
		if resp.RegionId != 0 {
			h.handle(resp)
		}
	}
}
