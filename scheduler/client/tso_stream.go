package client

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/base"
)

const (
	// maxInflight limits the requests that are queued for their responses.
	maxInflight = 64

	// requestGap is the least time between two overlapping requests. If the round trip is shorter
	// than that, requests do not overlap: a late response then means busy processors, and more
	// requests with smaller batches would add to their work.
	requestGap = time.Millisecond

	// tripInertia is roughly how many responses it takes to believe in a longer round trip.
	tripInertia = 128
)

// timestampStream is the requests in flight to one leader, which responds in their order. One
// goroutine sends, and another receives.
type timestampStream struct {
	t      *timestamps
	leader *leader
	rpc    pdpb.PD_TsoClient
	ctx    context.Context // ends with the first failure
	end    context.CancelFunc

	sent     chan *timestampBatch
	lastSent time.Time
	inflight atomic.Int32
	trip     atomic.Int64  // the estimated round trip without queueing, in nanoseconds
	received chan struct{} // closed when the receiver has ended
}

func openTimestampStream(t *timestamps) (*timestampStream, error) {
	limited, cancel := context.WithTimeout(t.c.ctx, tryTimeout)
	defer cancel()
	l, err := t.c.tracker.leader(limited)
	if err != nil {
		return nil, err
	}

	s := &timestampStream{t: t, leader: l, sent: make(chan *timestampBatch, maxInflight), received: make(chan struct{})}
	s.trip.Store(int64(requestGap)) // distant, until a response shows otherwise
	s.ctx, s.end = context.WithCancel(l.ctx)
	if s.rpc, err = l.pd.Tso(s.ctx); err != nil {
		s.fail()
		return nil, err
	}

	t.c.task(s.receive)
	return s, nil
}

// nextTurn returns a channel that is ready when a request may follow those in flight. It returns nil
// if the request must wait for their responses.
func (s *timestampStream) nextTurn() <-chan time.Time {
	trip := time.Duration(s.trip.Load())
	if trip < requestGap {
		return nil
	}
	return time.After(max(requestGap, trip/maxInflight) - time.Since(s.lastSent))
}

// send requests the timestamps of b, which the receiver will finish. It blocks at maxInflight.
func (s *timestampStream) send(b *timestampBatch) {
	s.lastSent = time.Now()
	b.sent, b.timeout = s.lastSent, time.AfterFunc(tryTimeout, s.end)
	s.inflight.Add(1)

	// A failed Send ends the stream, and the receiver gets the cause.
	_ = s.rpc.Send(&pdpb.TsoRequest{Header: s.t.c.header(), Count: uint32(b.count), DcLocation: "global"})
	s.sent <- b
}

// receive finishes the batches that were sent. After one has failed, all later ones fail too.
func (s *timestampStream) receive() {
	defer close(s.received)
	var err error
	for b := range s.sent {
		if err == nil {
			if b.last, err = s.response(uint32(b.count)); err != nil {
				s.fail() // before the callers retry
			}
			s.observe(time.Since(b.sent))
		}

		b.timeout.Stop()
		idle := s.inflight.Add(-1) == 0
		b.finish(err)
		if idle {
			s.t.signal()
		}
	}
}

// response receives and checks the response to the oldest request.
func (s *timestampStream) response(count uint32) (*pdpb.Timestamp, error) {
	resp, err := s.rpc.Recv()
	if err != nil {
		return nil, err
	}

	ts := resp.Timestamp
	now := base.ComposeTS(ts.GetPhysical(), ts.GetLogical())
	switch {
	case resp.Count != count || ts.GetLogical() < int64(count):
		return nil, fmt.Errorf("scheduler: received %d timestamps, requested %d", resp.Count, count)
	case now-uint64(count) < s.t.last:
		return nil, fmt.Errorf("scheduler: timestamps went back from %d to %d", s.t.last, now)
	}
	s.t.last = now
	return ts, nil
}

// observe updates the estimate of the round trip, which falls at once and rises slowly.
func (s *timestampStream) observe(took time.Duration) {
	trip := time.Duration(s.trip.Load())
	s.trip.Store(int64(min(took, trip+(took-trip)/tripInertia)))
}

// fail ends the stream and suspects the leader, which may have changed.
func (s *timestampStream) fail() {
	s.t.c.tracker.suspect(s.leader)
	s.end()
}

// close ends the stream, and returns when all of its batches are finished.
func (s *timestampStream) close() {
	s.end()
	close(s.sent)
	<-s.received
}
