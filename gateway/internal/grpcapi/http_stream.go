package grpcapi

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/proto/codec"
)

// resetTime is how long a write may outlast the reset of its stream. After that the client is not
// reading its connection at all, and only closing that frees the message.
const resetTime = 2 * time.Second

var (
	httpCodec     = codec.New()
	errHeaderSent = status.Error(codes.Internal, "the header has been sent already")
)

// httpStream is a grpc.ServerStream on a request of HTTP/2. grpc.Server.ServeHTTP cannot take its
// place, because it reads requests as fast as they come, whether or not they have memory.
type httpStream struct {
	ctx     context.Context
	cancel  context.CancelFunc
	o       *MixedOptions
	conn    *concealed
	request *http.Request
	wire    *httpWire

	// turn has an element while response is in use. finish keeps it for good, because SendMsg may be
	// called after the handler has returned, and net/http has then taken the response back.
	turn     chan struct{}
	response http.ResponseWriter

	mu              sync.Mutex
	header, trailer metadata.MD
	headerSent      bool
	finished        bool
}

// serveCall serves one call of gRPC.
func serveCall(w http.ResponseWriter, r *http.Request, conn *concealed, o *MixedOptions) {
	s := &httpStream{o: o, conn: conn, request: r, response: w, turn: make(chan struct{}, 1)}
	s.wire = &httpWire{httpStream: s}

	err := s.begin()
	defer s.cancel()
	if err == nil {
		err = o.Handler(nil, s)
	}
	s.finish(err)
}

// begin gives the stream a context like that of gRPC's own transport, even if it returns an error.
func (s *httpStream) begin() (err error) {
	ctx := s.request.Context()
	if text := s.request.Header.Get("Grpc-Timeout"); text == "" {
		s.ctx, s.cancel = context.WithCancel(ctx)
	} else {
		var timeout time.Duration
		timeout, err = parseTimeout(text)
		s.ctx, s.cancel = context.WithTimeout(ctx, timeout)
	}
	context.AfterFunc(s.ctx, func() { _ = s.request.Body.Close() }) // it interrupts a read
	if err != nil {
		return err
	}

	from, err := s.conn.identify()
	if err != nil {
		return err
	}
	from.Disconnect = sync.OnceFunc(func() {
		s.o.Logger.Warn("a client has stalled within a message, ending its call", "client", s.conn.RemoteAddr().String())
		s.reset()
	})

	ctx = peer.NewContext(s.ctx, &peer.Peer{Addr: s.conn.RemoteAddr(), LocalAddr: s.conn.LocalAddr(), AuthInfo: &from})
	ctx = metadata.NewIncomingContext(ctx, incomingMetadata(s.request))
	s.ctx = grpc.NewContextWithServerTransportStream(ctx, s.wire)
	return nil
}

func (s *httpStream) Context() context.Context { return s.ctx }

// ended returns the status of a stream whose context has ended.
func (s *httpStream) ended() error { return status.FromContextError(s.ctx.Err()).Err() }

func (s *httpStream) SetHeader(md metadata.MD) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.headerSent {
		return errHeaderSent
	}
	s.header = metadata.Join(s.header, md)
	return nil
}

func (s *httpStream) SendHeader(md metadata.MD) error {
	if err := s.SetHeader(md); err != nil {
		return err
	}
	return s.send(nil)
}

func (s *httpStream) SetTrailer(md metadata.MD) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trailer = metadata.Join(s.trailer, md)
}

func (s *httpStream) SendMsg(m any) error {
	data, err := httpCodec.Marshal(m)
	if err != nil {
		return status.Errorf(codes.Internal, "encode the response: %v", err)
	}

	prefix := binary.BigEndian.AppendUint32([]byte{0}, uint32(data.Len()))
	return s.send(append(mem.BufferSlice{mem.SliceBuffer(prefix)}, data...))
}

// send waits for the previous message, and begins to write this one. Like gRPC's own transport, it
// returns before the end and frees each piece that it has written, from which SendLarge sees progress.
func (s *httpStream) send(pieces mem.BufferSlice) error {
	select {
	case s.turn <- struct{}{}:
	case <-s.ctx.Done():
		pieces.Free()
		return s.ended()
	}

	s.fillHeader()
	go func() {
		defer func() { <-s.turn }()

		if s.write(pieces) != nil || http.NewResponseController(s.response).Flush() != nil {
			s.cancel()
		}
	}()
	return nil
}

// write frees all pieces. A list has two for each key, and net/http would send a frame for every value.
func (s *httpStream) write(pieces mem.BufferSlice) (err error) {
	const manyPieces, frames = 16, 64 << 10

	to, flush := io.Writer(s.response), func() error { return nil }
	if len(pieces) >= manyPieces {
		buffered := bufio.NewWriterSize(to, frames)
		to, flush = buffered, buffered.Flush
	}

	for i, piece := range pieces {
		if err == nil {
			_, err = to.Write(piece.ReadOnlyData())
		}
		if err == nil && i == len(pieces)-1 {
			err = flush()
		}
		piece.Free()
	}
	return err
}

// fillHeader reports whether it is the first to do so. REQUIRES: the turn.
func (s *httpStream) fillHeader() (first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.headerSent {
		return false
	}
	s.headerSent = true

	h := s.response.Header()
	h.Set("Content-Type", "application/grpc")
	h["Date"], h["Content-Length"] = nil, nil // net/http would add them
	addMetadata(h, "", s.header)
	return true
}

// reset ends the stream without a status. The other calls of its connection go on.
func (s *httpStream) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if !s.finished {
		_ = http.NewResponseController(s.response).SetWriteDeadline(time.Unix(1, 0)) // HTTP/2 supports it
		s.cancel()
	}
}

// finish sets the status, which net/http sends when the request's handler returns.
func (s *httpStream) finish(result error) {
	s.takeLastTurn()

	prefix := http.TrailerPrefix
	if s.fillHeader() {
		prefix = "" // without messages, the status is in the only header; clients may then retry
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.finished = true
	addMetadata(s.response.Header(), prefix, metadata.Join(s.trailer, statusMetadata(result)))
}

// takeLastTurn waits for the last message, and takes it back from a client that does not read it.
func (s *httpStream) takeLastTurn() {
	taken := func(patience time.Duration, ended <-chan struct{}) bool {
		select {
		case s.turn <- struct{}{}:
			return true
		case <-time.After(patience):
		case <-ended:
		}
		return false
	}
	if taken(s.o.Stall, s.ctx.Done()) || taken(dropTime, nil) {
		return
	}

	s.reset()
	if !taken(resetTime, nil) {
		_ = s.conn.Close() // it may be closed already
		s.turn <- struct{}{}
	}
}
