package etcdapi

import (
	"context"
	"encoding/json"
	"io"
	"sync"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/gateway/internal/core"
)

// jsonStreams has the methods of the routes that stream. Their generated handlers are not used: they
// hang after a malformed request, and go on reading the body when the response has ended.
var jsonStreams = map[string]string{
	"/v3/watch":            "/etcdserverpb.Watch/Watch",
	"/v3/lease/keepalive":  "/etcdserverpb.Lease/LeaseKeepAlive",
	"/v3/election/observe": "/v3electionpb.Election/Observe",

	"/v3/maintenance/snapshot": "/etcdserverpb.Maintenance/Snapshot",
}

func (x *jsonExchange) serveStream(ctx context.Context, name string) error {
	ctx, err := runtime.AnnotateIncomingContext(ctx, x.routes, x.request, name)
	if err != nil {
		return err
	}

	// A short body is read at once, so that its connection can serve the next renewal of a lease.
	duplex := x.request.ContentLength < 0 || x.request.ContentLength > smallBytes/jsonWeight
	if duplex {
		_ = x.conn.SetReadDeadline(time.Time{})
		err = x.conn.EnableFullDuplex()
	} else {
		err = x.bufferBody(ctx, smallBytes)
	}
	if err != nil {
		return err
	}

	s := &jsonStream{exchange: x, body: io.LimitedReader{R: x.request.Body}}
	s.decoder = json.NewDecoder(&s.body)
	err = x.call.serveStream(ctx, func(ctx context.Context) grpc.ServerStream {
		s.ctx = ctx
		return s
	})

	err = x.call.endpoint.translate(ctx, err) // before an interrupted read cancels ctx
	if duplex {
		_ = x.conn.SetReadDeadline(time.Now())
	}
	s.finish()
	_ = x.conn.SetWriteDeadline(time.Now().Add(x.patience)) // for the end of the response

	// A gateway that stops may end the stream just after its last renewal. Clients such as Patroni
	// parse the response as one object, so an error after the result would cost them their lock.
	isShortRenewal := !duplex && x.call.method.name == keepAliveName
	if isShortRenewal && status.Code(err) == codes.Unavailable && s.respondedToAll() {
		return nil
	}
	return err
}

// jsonStream is a grpc.ServerStream on an HTTP request, whose body is a sequence of JSON objects. Each
// line of the response has one message.
type jsonStream struct {
	ctx      context.Context
	exchange *jsonExchange
	body     io.LimitedReader
	decoder  *json.Decoder

	// busy is held for reading during SendMsg and RecvMsg, which may outlast the service's handler.
	busy     sync.RWMutex
	finished bool

	received, sent int // messages
}

func (s *jsonStream) Context() context.Context   { return s.ctx }
func (*jsonStream) SetHeader(metadata.MD) error  { return nil }
func (*jsonStream) SendHeader(metadata.MD) error { return nil }
func (*jsonStream) SetTrailer(metadata.MD)       {}

// finish returns when the stream no longer uses the exchange.
func (s *jsonStream) finish() {
	s.busy.Lock()
	defer s.busy.Unlock()

	s.finished = true
}

// respondedToAll reports whether each request has had a response. REQUIRES: the stream has finished,
// and its body is in memory.
func (s *jsonStream) respondedToAll() bool {
	return s.sent > 0 && s.sent == s.received && !s.decoder.More()
}

func (s *jsonStream) RecvMsg(m any) error {
	s.busy.RLock()
	defer s.busy.RUnlock()
	if s.finished {
		return context.Canceled
	}

	if x := s.exchange; !x.call.method.duplex {
		_ = x.conn.SetReadDeadline(time.Now().Add(x.patience))
		defer func() { _ = x.conn.SetReadDeadline(time.Time{}) }()
	}

	var object json.RawMessage
	s.body.N = maxStreamRequest
	switch err := s.decoder.Decode(&object); {
	case err != nil && s.body.N == 0:
		return rpctypes.ErrGRPCRequestTooLarge
	case err == io.EOF && s.decoder.InputOffset() == 0:
		return core.Invalid("the body is empty: send a request in JSON")
	case err == io.EOF:
		return err
	case err != nil:
		return unreadable(err)
	}

	s.received++
	if err := jsonFormat.UnmarshalOptions.Unmarshal(object, m.(proto.Message)); err != nil {
		return unreadable(err)
	}
	return s.exchange.call.pace(s.ctx)
}

func (s *jsonStream) SendMsg(m any) error {
	s.busy.RLock()
	defer s.busy.RUnlock()
	if s.finished {
		return context.Canceled
	}

	held, err := s.exchange.call.holdMessage(s.ctx, m.(proto.Message))
	if err != nil {
		return err
	}
	if held != nil {
		defer held.Release()
	}

	var line []byte
	err = s.exchange.call.admitted.Encode(s.ctx, proto.Size(m.(proto.Message)), func() (err error) {
		line, err = jsonFormat.MarshalAppend([]byte(`{"result":`), m.(proto.Message))
		return err
	})
	if err != nil {
		return err
	}
	if _, err := s.exchange.Write(append(line, "}\n"...)); err != nil {
		return err
	}
	s.sent++

	// In HTTP/2, the deadline would also end a stream that has nothing to write.
	defer func() { _ = s.exchange.conn.SetWriteDeadline(time.Time{}) }()
	return s.exchange.conn.Flush()
}
