package roundtrips

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/etcd/sequencerpb"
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

// weather loses, delays and repeats the messages between gateways, and those between a gateway and
// a store.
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

// peerConn is one end of a link between gateways. Each Write must have whole messages.
type peerConn struct {
	net.Conn
	weather  *weather
	outgoing bool // it writes requests, and not responses

	lastArrival atomic.Int64 // of its delayed messages, in Unix nanoseconds
}

// onLink returns the connection itself if w is nil.
func (w *weather) onLink(c net.Conn, outgoing bool) net.Conn {
	if w == nil {
		return c
	}
	return &peerConn{Conn: c, weather: w, outgoing: outgoing}
}

func (c *peerConn) Write(data []byte) (int, error) {
	var punctual []byte
	for rest := data; len(rest) > 0; {
		size, header := binary.Uvarint(rest)
		frame := rest[:header+int(size)]
		rest = rest[len(frame):]

		f, delay := c.weather.draw(&c.weather.peers, func(f fate) bool { return c.spares(frame[header:], f) })
		if f == delivered || f == repeated {
			punctual = append(punctual, frame...)
		}
		if f == late || f == repeated {
			c.writeAfter(delay, append([]byte(nil), frame...))
		}
	}

	_, err := c.Conn.Write(punctual)
	return len(data), err
}

// spares reports whether the protocol relies on TCP to keep a fate from a message. A forwarded write
// would take effect twice. A probe that never returns makes its link count as slow for good, and the
// sequencer would then end no lease.
func (c *peerConn) spares(message []byte, f fate) bool {
	if !c.outgoing {
		var m sequencerpb.Response
		return f == lost && proto.Unmarshal(message, &m) == nil && m.GetProbe() != nil
	}

	var m sequencerpb.Request
	_ = proto.Unmarshal(message, &m) // the product has encoded it
	isWrite := m.GetCall() != nil && m.GetCall().Method != sequencerpb.Method_RENEW
	return f == repeated && isWrite || f == lost && m.GetEcho() != nil
}

func (c *peerConn) writeAfter(delay time.Duration, frame []byte) {
	c.lastArrival.Store(max(c.lastArrival.Load(), time.Now().Add(delay+roundTrip).UnixNano()))
	time.AfterFunc(delay, func() { _, _ = c.Conn.Write(frame) }) // or the other end has closed
}

// Close ends the reads at once, but the other end notices it only after the delayed messages.
func (c *peerConn) Close() error {
	time.AfterFunc(time.Until(time.Unix(0, c.lastArrival.Load())), func() { _ = c.Conn.Close() })
	return c.SetReadDeadline(time.Now())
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
