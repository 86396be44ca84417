package client

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/base"
)

// maxBatch limits how many timestamps one request allocates.
const maxBatch = 10_000

// timestamps shares one stream among all callers. Calls that arrive during a request are
// batched into the next one.
type timestamps struct {
	c     *Client
	start sync.Once
	wake  chan struct{}

	mu      sync.Mutex
	waiting []*timestampBatch // not requested yet; calls join the last
	closed  bool

	stream pdpb.PD_TsoClient
	end    context.CancelFunc // of the stream
	leader *leader
	last   uint64 // the largest timestamp received; later ones must be greater
}

// timestampBatch is the calls that one request serves.
type timestampBatch struct {
	count int64
	done  chan struct{}
	last  *pdpb.Timestamp
	err   error
}

func newTimestamps(c *Client) *timestamps { return &timestamps{c: c, wake: make(chan struct{}, 1)} }

// GetTS returns a new timestamp.
func (c *Client) GetTS(ctx context.Context) (physical, logical int64, err error) {
	return c.GetTSBatch(ctx, 1)
}

// TryTS is like GetTS, but makes one attempt, which ends within seconds. A caller that retries
// by itself needs no deadline, which would cost more than the timestamp.
func (c *Client) TryTS(ctx context.Context) (physical, logical int64, err error) {
	if physical, logical, err = c.tso.ask(ctx, 1); err == nil {
		return physical, logical, nil
	}
	if typed, again := callError(err); !again {
		return 0, 0, typed
	}
	return 0, 0, errors.WithMessagef(err, "no timestamp from the scheduler at %s", strings.Join(c.members.endpoints(), ", "))
}

// GetTSBatch allocates count consecutive timestamps with the same physical time, and
// returns the last of them.
func (c *Client) GetTSBatch(ctx context.Context, count uint32) (physical, logical int64, err error) {
	if count == 0 || count > maxBatch {
		return 0, 0, errors.Errorf("scheduler: %d timestamps requested, must be 1 to %d", count, maxBatch)
	}
	try := func(ctx context.Context) error {
		physical, logical, err = c.tso.ask(ctx, int64(count))
		return err
	}
	if try(ctx) != nil { // the first attempt avoids the cost of retry's contexts
		err = c.retry(ctx, try)
	}
	return physical, logical, err
}

// ask waits for a request that serves count timestamps.
func (t *timestamps) ask(ctx context.Context, count int64) (physical, logical int64, err error) {
	t.start.Do(func() { t.c.task(t.run) })
	b, upTo := t.join(count)
	if b == nil {
		return 0, 0, t.c.ctx.Err()
	}
	select {
	case <-b.done:
	case <-ctx.Done():
		return 0, 0, ctx.Err()
	}
	if b.err != nil {
		return 0, 0, b.err
	}
	return b.last.Physical, b.last.Logical - b.count + upTo, nil
}

// join adds a call to a batch that has not been requested, and returns how many timestamps the
// batch then has. After Close it returns nil.
func (t *timestamps) join(count int64) (b *timestampBatch, upTo int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil, 0
	}
	if n := len(t.waiting); n == 0 || t.waiting[n-1].count+count > maxBatch {
		t.waiting = append(t.waiting, &timestampBatch{done: make(chan struct{})})
		select {
		case t.wake <- struct{}{}:
		default:
		}
	}
	b = t.waiting[len(t.waiting)-1]
	b.count += count
	return b, b.count
}

// run serves the batches until the client is closed. A failure ends all that waited with it.
func (t *timestamps) run() {
	defer t.drop()
	for !t.closed {
		select {
		case <-t.wake:
		case <-t.c.ctx.Done():
		}
		t.gather()
		err := t.c.ctx.Err()
		t.mu.Lock()
		batches := t.waiting
		t.waiting, t.closed = nil, err != nil
		t.mu.Unlock()
		for _, b := range batches {
			if err == nil {
				if b.last, err = t.draw(uint32(b.count)); err != nil {
					t.drop()
				}
			}
			b.err = err
			close(b.done)
		}
	}
}

// gather yields to other goroutines while they keep joining the next request. Callers that get
// their timestamps together also send their next commands together.
func (t *timestamps) gather() {
	for before, waiting := int64(0), int64(1); before < waiting; {
		before = waiting
		runtime.Gosched()
		t.mu.Lock()
		if len(t.waiting) == 1 {
			waiting = t.waiting[0].count
		}
		t.mu.Unlock()
	}
}

// draw makes one request.
func (t *timestamps) draw(count uint32) (*pdpb.Timestamp, error) {
	if err := t.connect(); err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(t.c.ctx, tryTimeout)
	defer cancel()
	defer context.AfterFunc(limited, t.end)() // a member that hangs
	if err := t.stream.Send(&pdpb.TsoRequest{Header: t.c.header(), Count: count, DcLocation: "global"}); err != nil {
		_, err = t.stream.Recv() // the stream's own error
		return nil, errors.Wrap(err, "request timestamps")
	}
	resp, err := t.stream.Recv()
	if err != nil {
		return nil, err
	}
	ts := resp.Timestamp
	now := base.ComposeTS(ts.GetPhysical(), ts.GetLogical())
	switch {
	case resp.Count != count || ts.GetLogical() < int64(count):
		return nil, fmt.Errorf("scheduler: received %d timestamps, requested %d", resp.Count, count)
	case now-uint64(count) < t.last:
		return nil, fmt.Errorf("scheduler: timestamps went back from %d to %d", t.last, now)
	}
	t.last = now
	return ts, nil
}

func (t *timestamps) connect() error {
	if t.stream != nil && t.leader.ctx.Err() == nil {
		return nil
	}
	t.drop()
	limited, cancel := context.WithTimeout(t.c.ctx, tryTimeout)
	defer cancel()
	l, err := t.c.tracker.leader(limited)
	if err != nil {
		return err
	}
	ctx, end := context.WithCancel(l.ctx)
	stream, err := l.pd.Tso(ctx)
	if err != nil {
		end()
		t.c.tracker.suspect(l)
		return err
	}
	t.stream, t.end, t.leader = stream, end, l
	return nil
}

// drop closes the stream and suspects the leader, which may have changed.
func (t *timestamps) drop() {
	if t.stream == nil {
		return
	}
	t.end()
	t.c.tracker.suspect(t.leader)
	t.stream, t.end, t.leader = nil, nil, nil
}
