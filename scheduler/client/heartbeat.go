package client

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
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

// dropTransfers drops an unsent report of transfers, which has no region. A new leader may be of a
// release that does not know such reports.
func (h *HeartbeatStream) dropTransfers() {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.reports, 0)
	h.queue = slices.DeleteFunc(h.queue, func(id uint64) bool { return id == 0 })
}

func (h *HeartbeatStream) run() {
	defer h.cancel()
	env := h.c.o.Env
	pauses := backOff{env: env}
	for again := false; ; again = true {
		opened, err := h.session(again)
		if h.ctx.Err() != nil {
			return
		}
		// A leader that ends every stream at once must not get all reports again and again.
		if !again || !opened.IsZero() && env.Now().Sub(opened) > lastPause {
			h.c.o.Logger.Warn("heartbeat stream lost, opening another", "err", err)
			pauses = backOff{env: env}
		}
		_ = pauses.sleep(h.ctx)
	}
}

// session runs one stream until it ends. opened is zero if there was no stream.
func (h *HeartbeatStream) session(again bool) (opened time.Time, err error) {
	l, err := h.c.tracker.leader(h.ctx)
	if err != nil {
		return opened, err
	}
	defer h.c.tracker.suspect(l) // the leader may have changed
	ctx, end := context.WithCancel(h.ctx)
	defer end()
	defer context.AfterFunc(l.ctx, end)()
	stream, err := l.pd.RegionHeartbeat(ctx)
	if err != nil {
		return opened, err
	}
	opened = h.c.o.Env.Now()
	h.mu.Lock()
	onReconnect := h.onReconnect
	h.mu.Unlock()
	if again && onReconnect != nil {
		onReconnect()
	}
	if again {
		h.dropTransfers()
	}
	lost := make(chan error, 1)
	h.c.task(func() { lost <- h.receive(stream) })
	for {
		for report := h.next(); report != nil; report = h.next() {
			report.Header = h.c.header()
			if err := stream.Send(report); err != nil {
				end()
				return opened, <-lost // the stream's own error
			}
		}
		select {
		case <-h.wake:
		case err := <-lost:
			return opened, err
		}
	}
}

func (h *HeartbeatStream) receive(stream pdpb.PD_RegionHeartbeatClient) error {
	for {
		resp, err := stream.Recv()
		if err != nil {
			return err
		}
		if resp.RegionId != 0 || len(*extpb.RegionHeartbeatResponse(resp)) > 0 { // a keep-alive has only a header
			h.handle(resp)
		}
	}
}
