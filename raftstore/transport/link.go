package transport

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc"
	grpcbackoff "google.golang.org/grpc/backoff"
	"google.golang.org/grpc/keepalive"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/raftstore/raftframe"
)

// link sends to one store: at most one connection with one stream.
type link struct {
	transport *Transport
	store     uint64
	wake      chan struct{} // capacity 1: there may be something to send
	connected atomic.Bool

	mu    sync.Mutex
	queue []queued
	spare []queued // memory for the next queue
	bytes int64    // of queue
	full  bool     // a message has been dropped since the queue was taken
}

// run connects when there is something to send and sends until the stream breaks, in a
// loop. Messages queued for a broken connection are dropped: they would be stale by the
// time of the next one.
func (l *link) run() {
	o, ctx := &l.transport.o, l.transport.ctx
	pause := backoff.Backoff{First: o.BackoffMin, Max: o.BackoffMax}
	reported := false
	for l.await(ctx) {
		start := time.Now()
		err := l.connection(ctx)
		if ctx.Err() != nil {
			return
		}
		if o.OnLost != nil && errors.Is(err, errDeclaredLost) {
			o.OnLost()
		}
		if !reported {
			o.Logger.Warn("raft stream ended, connecting again", "store", o.StoreID, "to", l.store, "err", err)
		}
		l.dropped(len(l.take()))
		o.Unreachable(l.store)
		if time.Since(start) > o.ConnectTimeout { // it worked for a while
			pause.Reset()
			reported = false
		} else {
			reported = true
		}
		if pause.Sleep(ctx, env.Real()) != nil {
			return
		}
	}
}

// await returns true when something is queued, false when the transport closes.
func (l *link) await(ctx context.Context) bool {
	for ctx.Err() == nil {
		if l.waiting() {
			l.signal() // for the stream that is opened now
			return true
		}
		select {
		case <-l.wake:
		case <-ctx.Done():
		}
	}
	return false
}

// connection dials the store and sends until the stream ends.
func (l *link) connection(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conn, stream, err := l.open(ctx, cancel)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // its error is of no use
	l.transport.metrics.connects.Inc()
	l.connected.Store(true)
	defer l.connected.Store(false)

	ended := make(chan error, 1)
	out := &outgoing{stream: stream}
	go func() {
		out.compact.Store(offersCompact(stream))
		ended <- stream.RecvMsg(new(raft_serverpb.Done))
	}()
	for {
		select {
		case <-l.wake:
			if err := l.send(out); err != nil {
				if errors.Is(err, io.EOF) { // the reason is with the receiving side
					return <-ended
				}
				cancel()
				<-ended
				return err
			}
		case err := <-ended:
			if err == nil {
				err = errors.New("the other store ended the stream")
			}
			return err
		case <-ctx.Done():
			<-ended
			return ctx.Err()
		}
	}
}

// open looks the store up, dials it and opens the stream. The stream lives until
// ctx ends, so the time limit for opening is a timer that ends it.
func (l *link) open(ctx context.Context, cancel context.CancelFunc) (*grpc.ClientConn, tikvpb.Tikv_BatchRaftClient, error) {
	o := &l.transport.o
	addr, err := l.transport.find(ctx, l.store)
	if err != nil {
		return nil, nil, err
	}
	timer := time.AfterFunc(o.ConnectTimeout, cancel)
	conn, err := network.Dial(addr, append(l.transport.dialOptions(), o.DialOptions...)...)
	if err != nil {
		timer.Stop()
		return nil, nil, errors.Wrapf(err, "dial store %d", l.store)
	}
	h := header{cluster: o.ClusterID, from: o.StoreID, to: l.store, incarnation: o.Incarnation}
	stream, err := tikvpb.NewTikvClient(conn).BatchRaft(h.outgoing(ctx))
	if !timer.Stop() && err == nil {
		err = context.DeadlineExceeded
	}
	if err != nil {
		_ = conn.Close() // the error before it matters
		return nil, nil, errors.Wrapf(err, "open a stream to store %d at %s", l.store, addr)
	}
	return conn, stream, nil
}

func (t *Transport) find(ctx context.Context, store uint64) (addr string, err error) {
	ctx, cancel := context.WithTimeout(ctx, t.o.ResolveTimeout)
	defer cancel()
	addr, err = t.o.Resolve(ctx, store)
	return addr, errors.Wrapf(err, "find store %d", store)
}

func (t *Transport) dialOptions() []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithDefaultCallOptions(codec.CallOption()),
		grpc.WithInitialWindowSize(2 << 20),
		grpc.WithInitialConnWindowSize(2 << 20),
		grpc.WithReadBufferSize(64 << 10),
		grpc.WithWriteBufferSize(64 << 10),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second}),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: grpcbackoff.DefaultConfig, MinConnectTimeout: t.o.ConnectTimeout}),
	}
}

// outgoing is an open stream.
type outgoing struct {
	stream  tikvpb.Tikv_BatchRaftClient
	compact atomic.Bool // the receiver has offered to take compact messages
	frames  raftframe.Writer
}

// send empties the queue in frames.
func (l *link) send(out *outgoing) error {
	for {
		q := l.take()
		if len(q) == 0 {
			l.giveBack(q)
			return nil
		}
		if err := l.sendAll(out, q); err != nil {
			return err
		}
		l.giveBack(q)
	}
}

func (l *link) sendAll(out *outgoing, q []queued) error {
	o, m, compact := &l.transport.o, l.transport.metrics, out.compact.Load()
	for len(q) > 0 {
		n, bytes := 0, 0
		for ; n < len(q) && n < o.FrameMessages && (bytes == 0 || bytes+q[n].bytes <= o.FrameBytes); n++ {
			if compact && q[n].compact {
				out.frames.AddCompact(q[n].message)
			} else {
				out.frames.Add(q[n].message)
			}
			bytes += q[n].bytes
		}
		frame := out.frames.Frame()
		bytes = frame.Size()
		err := out.stream.Send(frame)
		out.frames.Reset()
		if err != nil {
			l.dropped(len(q))
			return err
		}
		q = q[n:]
		m.frames.Inc()
		m.messages.Add(float64(n))
		m.bytes.Add(float64(bytes))
	}
	return nil
}
