package client

import (
	"context"
	"fmt"
	"sync"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
)

// maxBatch limits how many timestamps one request allocates.
const maxBatch = 10_000

// logicalBits is the width of a timestamp's logical part.
const logicalBits = 18

// timestamps shares one stream among all callers. Calls that arrive during a request are
// batched into the next one.
type timestamps struct {
	c       *Client
	start   sync.Once
	waiting chan *timestampCall

	stream pdpb.PD_TsoClient
	end    context.CancelFunc // of the stream
	member *member
	last   uint64 // the largest timestamp received; later ones must be greater
}

type timestampCall struct {
	count    int64
	physical int64
	logical  int64 // of the last timestamp
	err      error
	done     chan struct{}
}

func newTimestamps(c *Client) *timestamps {
	return &timestamps{c: c, waiting: make(chan *timestampCall, maxBatch)}
}

// GetTS returns a new timestamp.
func (c *Client) GetTS(ctx context.Context) (physical, logical int64, err error) {
	return c.GetTSBatch(ctx, 1)
}

// GetTSBatch allocates count consecutive timestamps with the same physical time, and
// returns the last of them.
func (c *Client) GetTSBatch(ctx context.Context, count uint32) (physical, logical int64, err error) {
	if count == 0 || count > maxBatch {
		return 0, 0, errors.Errorf("scheduler: %d timestamps requested, must be 1 to %d", count, maxBatch)
	}
	c.tso.start.Do(func() { c.task(c.tso.run) })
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
	call := &timestampCall{count: count, done: make(chan struct{})}
	select {
	case t.waiting <- call:
	case <-ctx.Done():
		return 0, 0, ctx.Err()
	case <-t.c.ctx.Done():
		return 0, 0, t.c.ctx.Err()
	}
	select {
	case <-call.done:
		return call.physical, call.logical, call.err
	case <-ctx.Done():
		return 0, 0, ctx.Err()
	case <-t.c.ctx.Done():
		return 0, 0, t.c.ctx.Err()
	}
}

func (t *timestamps) run() {
	defer t.drop()
	var next *timestampCall // did not fit into the batch before
	for {
		if next == nil {
			select {
			case next = <-t.waiting:
			case <-t.c.ctx.Done():
				return
			}
		}
		batch, count := []*timestampCall{next}, next.count
		next = nil
		for more := true; more && next == nil; {
			select {
			case call := <-t.waiting:
				if count+call.count > maxBatch {
					next = call
					break
				}
				batch, count = append(batch, call), count+call.count
			default:
				more = false
			}
		}
		t.serve(batch, count)
	}
}

// serve requests the timestamps of a batch and distributes them in order of arrival.
func (t *timestamps) serve(batch []*timestampCall, count int64) {
	ts, err := t.draw(uint32(count))
	if err != nil {
		t.drop()
	}
	logical := ts.GetLogical() - count
	for _, call := range batch {
		logical += call.count
		call.physical, call.logical, call.err = ts.GetPhysical(), logical, err
		close(call.done)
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
	now := uint64(ts.GetPhysical())<<logicalBits | uint64(ts.GetLogical())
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
	if t.stream != nil {
		return nil
	}
	limited, cancel := context.WithTimeout(t.c.ctx, tryTimeout)
	defer cancel()
	m, err := t.c.members.leader(limited)
	if err != nil {
		return err
	}
	ctx, end := context.WithCancel(t.c.ctx)
	stream, err := m.pd.Tso(ctx)
	if err != nil {
		end()
		t.c.members.suspect(m)
		return err
	}
	t.stream, t.end, t.member = stream, end, m
	return nil
}

// drop closes the stream and forgets the leader, which may have changed.
func (t *timestamps) drop() {
	if t.stream == nil {
		return
	}
	t.end()
	t.c.members.suspect(t.member)
	t.stream, t.end, t.member = nil, nil, nil
}
