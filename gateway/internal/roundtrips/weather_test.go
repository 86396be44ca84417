package roundtrips

import (
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
)

// fate is what happens to a message.
type fate int

const (
	delivered fate = iota
	lost
	late // later messages overtake it, and it may outlive its sender
	repeated
	fates
)

// odds has the share of each fate, per mille, and counts the messages that have met it.
type odds struct {
	perMille [fates]int
	met      [fates]atomic.Int64
}

// weather loses, delays and repeats the messages of links, and a gateway's other calls to a store.
type weather struct {
	network       *network
	stormy        atomic.Bool
	peers, stores odds
	longestDelay  time.Duration
	servedApart   atomic.Int64 // the late and repeated frames to which a store has responded

	mu     sync.Mutex
	random *rand.Rand
}

func newWeather(n *network, r *rand.Rand) *weather {
	w := &weather{network: n, random: r, longestDelay: 200 * time.Millisecond << r.IntN(6)}
	for f := lost; f < fates; f++ {
		w.peers.perMille[f], w.stores.perMille[f] = 5<<r.IntN(4), 1<<r.IntN(3)
	}

	// A lost or late frame stalls its gateway for seconds, so half of the seeds have none.
	w.stores.perMille[repeated] *= 10
	if r.IntN(2) == 0 {
		w.stores.perMille[lost], w.stores.perMille[late] = 0, 0
	}
	return w
}

// draw returns the fate of the next message, and the delay of a late or repeated copy. A message
// is delivered if it is spared the fate that was drawn.
func (w *weather) draw(o *odds, spared func(fate) bool) (fate, time.Duration) {
	if !w.stormy.Load() {
		return delivered, 0
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	n := w.random.IntN(1000)
	for f := lost; f < fates; f++ {
		if n -= o.perMille[f]; n >= 0 {
			continue
		}
		if spared(f) {
			break
		}

		o.met[f].Add(1)
		return f, upTo(w.random, w.longestDelay)
	}
	return delivered, 0
}

func upTo(r *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(limit)))
}

// linkConn is a gateway's end of a link. It disturbs the messages of both directions.
type linkConn struct {
	io.ReadWriteCloser
	requests  *lossyWriter
	responses *io.PipeReader
}

// onLink returns the connection itself if that or w is nil.
func (w *weather) onLink(c io.ReadWriteCloser) io.ReadWriteCloser {
	if w == nil || c == nil {
		return c
	}

	responses, arrived := io.Pipe()
	go func() {
		_, err := io.Copy(w.newLossyWriter(arrived, sparesResponse), c)
		arrived.CloseWithError(err)
	}()
	return &linkConn{c, w.newLossyWriter(c, sparesRequest), responses}
}

func (c *linkConn) Read(p []byte) (int, error)  { return c.responses.Read(p) }
func (c *linkConn) Write(p []byte) (int, error) { return c.requests.Write(p) }

// Close ends the reads at once, but the store notices it only after the delayed messages.
func (c *linkConn) Close() error {
	time.AfterFunc(time.Until(time.Unix(0, c.requests.lastArrival.Load())), func() { _ = c.ReadWriteCloser.Close() })
	return c.responses.Close()
}

// These report whether the protocol relies on TCP to keep a fate from a message. A forwarded write
// would take effect twice. A probe that never returns makes
// its link count as slow for good, and the sequencer would then end no lease. Only a subscription's
// end makes a gateway look for another sequencer.
func sparesRequest(message []byte, f fate) bool {
	var m sequencerpb.Request
	_ = proto.Unmarshal(message, &m) // the product has encoded it
	isWrite := m.GetCall() != nil && m.GetCall().Method != sequencerpb.Method_RENEW
	return f == repeated && isWrite || f == lost && m.GetEcho() != nil
}

func sparesResponse(message []byte, f fate) bool {
	var m sequencerpb.Response
	_ = proto.Unmarshal(message, &m) // likewise
	return f == lost && (m.GetProbe() != nil || m.GetEnded() != nil)
}

// lossyWriter divides its bytes into messages, and draws their fates.
type lossyWriter struct {
	weather *weather
	to      io.Writer
	spares  func([]byte, fate) bool

	partial     []byte
	writing     chan struct{} // a mutex that lets virtual time pass
	lastArrival atomic.Int64  // of its delayed messages, in Unix nanoseconds
}

func (w *weather) newLossyWriter(to io.Writer, spares func([]byte, fate) bool) *lossyWriter {
	return &lossyWriter{weather: w, to: to, spares: spares, writing: make(chan struct{}, 1)}
}

func (w *lossyWriter) Write(data []byte) (int, error) {
	var punctual []byte
	for w.partial = append(w.partial, data...); ; {
		size, header := binary.Uvarint(w.partial)
		if header <= 0 || len(w.partial) < header+int(size) {
			return len(data), w.write(punctual)
		}
		frame := w.partial[:header+int(size)]
		w.partial = w.partial[len(frame):]

		f, delay := w.weather.draw(&w.weather.peers, func(f fate) bool { return w.spares(frame[header:], f) })
		if f == delivered || f == repeated {
			punctual = append(punctual, frame...)
		}
		if f == late || f == repeated {
			w.lastArrival.Store(max(w.lastArrival.Load(), time.Now().Add(delay+roundTrip).UnixNano()))
			time.AfterFunc(delay, func() { _ = w.write(frame) }) // or the other end has closed
		}
	}
}

func (w *lossyWriter) write(frames []byte) (err error) {
	w.writing <- struct{}{}
	defer func() { <-w.writing }()

	if len(frames) > 0 {
		_, err = w.to.Write(frames)
	}
	return err
}

// storeStream carries a gateway's frames of requests to a store, and the responses.
type storeStream struct {
	grpc.ClientStream
	weather *weather
	target  string
}

// onCalls is an interceptor for the streams of a gateway. w may be nil.
func (w *weather) onCalls(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
	open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, options...)
	if w == nil || err != nil || desc.StreamName != "BatchCommands" {
		return stream, err
	}
	return &storeStream{stream, w, conn.Target()}, nil
}

func (s *storeStream) SendMsg(m any) error {
	f, delay := s.weather.draw(&s.weather.stores, func(fate) bool { return false })
	if f == late || f == repeated {
		encoded, err := m.(*tikvpb.BatchCommandsRequest).Marshal() // the client reuses the frame
		if err != nil {
			return err
		}
		time.AfterFunc(delay, func() { s.sendApart(encoded) })
	}

	if f == lost || f == late {
		return nil
	}
	return s.ClientStream.SendMsg(m)
}

// sendApart sends a frame on a connection of its own, which also works if the gateway has crashed or
// is cut off. The responses are lost, and so is the frame after any error.
func (s *storeStream) sendApart(encoded []byte) {
	conn, err := grpc.NewClient(s.target,
		grpc.WithContextDialer(s.weather.network.dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()

	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()

	var frame tikvpb.BatchCommandsRequest
	stream, err := tikvpb.NewTikvClient(conn).BatchCommands(ctx)
	if err != nil || frame.Unmarshal(encoded) != nil || stream.Send(&frame) != nil {
		return
	}

	if _, err := stream.Recv(); err == nil {
		s.weather.servedApart.Add(1)
	}
	<-ctx.Done() // the store may still work on other requests of the frame
}

func (s *storeStream) RecvMsg(m any) error {
	for {
		if err := s.ClientStream.RecvMsg(m); err != nil {
			return err
		}

		switch f, delay := s.weather.draw(&s.weather.stores, func(f fate) bool { return f == repeated }); f {
		case lost:
			m.(*tikvpb.BatchCommandsResponse).Reset()
		case late:
			pass(delay)
			return nil
		default:
			return nil
		}
	}
}
