package peerlink

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/env"
)

const (
	// Timeout is how long the other side may send nothing.
	Timeout = 2 * time.Second

	// Silence is counted in ticks, so that a pause of this process is not held against the other.
	tick         = 250 * time.Millisecond
	overdueTicks = 3

	congestedBytes = 8 << 20
	maxQueuedBytes = 128 << 20
	bufferBytes    = 256 << 10
	keptBytes      = 2 << 20 // the largest buffer that is used again; a full entry of a journal fits
)

// ErrSilent ends a link after Timeout.
var ErrSilent = fmt.Errorf("the other side has sent nothing for %v", Timeout)

var errOverflow = errors.New("the other side does not read its messages")

// Link is one end of a link. It is safe for concurrent use.
type Link struct {
	ctx         context.Context
	end         context.CancelCauseFunc
	due         chan struct{}
	silentTicks atomic.Int64

	mu     sync.Mutex
	queued []byte
	taken  chan struct{} // closed when queued is emptied; nil if nobody waits for that
}

// New returns a link that queues its messages until Run is called. It ends with ctx at the latest.
func New(ctx context.Context) *Link {
	l := &Link{due: make(chan struct{}, 1)}
	l.ctx, l.end = context.WithCancelCause(ctx)
	return l
}

// Context ends with the link, and then has the cause.
func (l *Link) Context() context.Context { return l.ctx }

// Close ends the link, and drops the queued messages.
func (l *Link) Close(cause error) { l.end(cause) }

// Overdue reports whether a heartbeat is missing.
func (l *Link) Overdue() bool { return l.silentTicks.Load() >= overdueTicks }

// Congested reports whether SendWhenReady would wait.
func (l *Link) Congested() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.queued) >= congestedBytes
}

// Send queues a message without waiting. The link ends if its queue grows far beyond congestion.
func (l *Link) Send(m proto.Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue(m)
}

// SendWhenReady queues a message once the link is not congested. After an error it has not.
func (l *Link) SendWhenReady(ctx context.Context, m proto.Message) error {
	for l.ctx.Err() == nil {
		taken := l.queueUnlessCongested(m)
		if taken == nil {
			return nil
		}

		select {
		case <-taken:
		case <-l.ctx.Done():
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return context.Cause(l.ctx)
}

func (l *Link) queueUnlessCongested(m proto.Message) (taken <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if len(l.queued) < congestedBytes {
		l.queue(m)
		return nil
	}
	if l.taken == nil {
		l.taken = make(chan struct{})
	}
	return l.taken
}

// queue takes nil for a heartbeat.
func (l *Link) queue(m proto.Message) {
	if len(l.queued) > maxQueuedBytes {
		l.end(errOverflow)
		return
	}

	queued := binary.AppendUvarint(l.queued, uint64(proto.Size(m)))
	queued, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(queued, m)
	if err != nil {
		l.end(err)
		return
	}

	l.queued = queued
	select {
	case l.due <- struct{}{}:
	default:
	}
}

// Run uses a connection until the link ends, and returns the cause. It passes each message of up to
// maxBytes to handle, which must neither block nor keep the bytes.
func (l *Link) Run(conn io.ReadWriteCloser, maxBytes int, handle func([]byte) error) error {
	var loops sync.WaitGroup
	loops.Go(func() { l.end(l.write(conn)) })
	loops.Go(func() {
		l.end(l.beat())
		_ = conn.Close() // interrupts the other loops
	})

	l.end(read(bufio.NewReaderSize(heard{conn, l}, bufferBytes), maxBytes, handle))
	loops.Wait()
	return context.Cause(l.ctx)
}

func (l *Link) beat() error {
	for env.AwaitTick(l.ctx, env.Real(), tick) == nil {
		if l.silentTicks.Add(1) > int64(Timeout/tick) {
			return ErrSilent
		}
		l.Send(nil)
	}
	return nil
}

func (l *Link) write(w io.Writer) error {
	var data []byte
	for {
		select {
		case <-l.ctx.Done():
			return nil
		case <-l.due:
		}

		runtime.Gosched() // goroutines that are about to send join this write
		if data = l.exchange(data); len(data) == 0 {
			continue
		}
		if _, err := w.Write(data); err != nil {
			return err
		}
	}
}

// exchange returns the queued bytes, and reuses those that have been written.
func (l *Link) exchange(written []byte) (queued []byte) {
	if cap(written) > keptBytes {
		written = nil
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	queued, l.queued = l.queued, written[:0]
	if l.taken != nil {
		close(l.taken)
		l.taken = nil
	}
	return queued
}

// heard takes any bytes for a sign of life, because a heartbeat may wait behind a large message.
type heard struct {
	io.Reader
	link *Link
}

func (h heard) Read(p []byte) (int, error) {
	n, err := h.Reader.Read(p)
	if n > 0 {
		h.link.silentTicks.Store(0)
	}
	return n, err
}

func read(r *bufio.Reader, maxBytes int, handle func([]byte) error) error {
	var buffer []byte
	for {
		size, err := binary.ReadUvarint(r)
		switch {
		case err != nil:
			return err
		case size == 0:
			continue
		case size > uint64(maxBytes):
			return fmt.Errorf("a message has %d bytes, but the limit is %d", size, maxBytes)
		}

		message := slices.Grow(buffer, int(size))
		if cap(message) <= keptBytes {
			buffer = message
		}
		if _, err := io.ReadFull(r, message[:size]); err != nil {
			return err
		}
		if err := handle(message[:size]); err != nil {
			return err
		}
	}
}
