package client

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
)

// maxBatch limits how many timestamps one request allocates.
const maxBatch = 10_000

// timestamps shares one stream among all callers. A call joins the next request, and never one that
// has been sent: the scheduler may have served that one before the call began.
type timestamps struct {
	c     *Client
	start sync.Once
	wake  chan struct{}

	mu      sync.Mutex
	waiting []*timestampBatch // not requested yet; calls join the last
	closed  bool

	stream *timestampStream // belongs to run; may be nil

	// last is the largest timestamp received; later ones must be greater. It belongs to the receiver
	// of the stream, which has ended before the next stream is opened.
	last uint64
}

// timestampBatch is the calls that one request serves.
type timestampBatch struct {
	count int64
	done  chan struct{}
	last  *pdpb.Timestamp
	err   error

	sent    time.Time
	timeout *time.Timer // ends the stream if the member hangs
}

func (b *timestampBatch) finish(err error) {
	b.err = err
	close(b.done)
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
		t.signal()
	}
	b = t.waiting[len(t.waiting)-1]
	b.count += count
	return b, b.count
}

// signal tells run that a batch waits, or that the stream has become idle.
func (t *timestamps) signal() {
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// run sends the batches until the client is closed. A failure to connect ends all that waited.
func (t *timestamps) run() {
	defer t.drop()
	for !t.closed {
		t.awaitTurn()
		t.gather()

		err := t.c.ctx.Err()
		t.mu.Lock()
		batches := t.waiting
		t.waiting, t.closed = nil, err != nil
		t.mu.Unlock()

		if err == nil {
			err = t.connect()
		}
		for _, b := range batches {
			if err != nil {
				b.finish(err)
			} else {
				t.stream.send(b)
			}
		}
	}
}

// awaitTurn returns when a batch waits and may be sent, or when the client is closed.
func (t *timestamps) awaitTurn() {
	for {
		t.mu.Lock()
		waits := len(t.waiting) > 0
		t.mu.Unlock()

		var due <-chan time.Time
		if waits {
			if t.stream == nil || t.stream.inflight.Load() == 0 {
				return
			}
			due = t.stream.nextTurn()
		}

		select {
		case <-t.wake:
		case <-due:
			return
		case <-t.c.ctx.Done():
			return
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

// connect opens a stream to the leader, unless the last one still works.
func (t *timestamps) connect() (err error) {
	if t.stream != nil && t.stream.ctx.Err() == nil {
		return nil
	}
	t.drop()
	t.stream, err = openTimestampStream(t)
	return err
}

func (t *timestamps) drop() {
	if t.stream != nil {
		t.stream.close()
		t.stream = nil
	}
}
