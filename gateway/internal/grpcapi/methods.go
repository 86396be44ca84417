package grpcapi

import (
	"context"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// describe returns flotilla.v1.KV with a stream handler for each method.
func (s *Server) describe() *grpc.ServiceDesc {
	watching := s.method("Watch", watch)
	watching.ServerStreams = true
	desc := gatewaypb.KV_ServiceDesc
	desc.Methods, desc.Streams = nil, []grpc.StreamDesc{
		s.method("Get", unary((*core.Call).Get)),
		s.method("Put", unary((*core.Call).Put)),
		s.method("Delete", unary((*core.Call).Delete)),
		s.method("Scan", unary((*core.Call).Scan)),
		s.method("Batch", unary((*core.Call).Batch)),
		s.method("Txn", unary((*core.Call).Txn)),
		watching,
	}
	return &desc
}

// exchange is one call of a method.
type exchange struct {
	*Server
	rpc  grpc.ServerStream
	from *Connection
	who  caller.Identity
	call *core.Call // nil until it is admitted
}

// method returns a method that runs serve, and gives its error a status and a code.
func (s *Server) method(name string, serve func(context.Context, *exchange) error) grpc.StreamDesc {
	label := strings.ToLower(name)
	return grpc.StreamDesc{StreamName: name, Handler: func(_ any, rpc grpc.ServerStream) error {
		began, code := time.Now(), "ok"
		e := &exchange{Server: s, rpc: rpc, from: ConnectionOf(rpc.Context())}
		var err error
		if e.who, err = Caller(rpc.Context(), s.service); err == nil {
			err = serve(rpc.Context(), e)
		}
		if e.call != nil {
			e.call.End()
		}
		if err != nil {
			failure := core.Describe(s.service.PreferNotServing(core.SiteChoice{}, err))
			code, err = failure.Code, status.Error(failure.GRPC, failure.Message)
			rpc.SetTrailer(metadata.Pairs(errcode.Header, code))
		}
		s.service.Count(e.who, "", code)
		s.o.Observe(label, code, time.Since(began))
		return err
	}}
}

// setWarning adds the call's warning to the header. It must precede the first response.
func (e *exchange) setWarning() {
	if text := e.call.Warning(); text != "" {
		_ = e.rpc.SetHeader(metadata.Pairs(core.WarningHeader, text)) // or the response fails too
	}
}

// message is a pointer to the generated type T.
type message[T any] interface {
	*T
	proto.Message
}

func unary[T any, Request message[T], Response proto.Message](
	do func(*core.Call, context.Context, Request) (Response, error),
) func(context.Context, *exchange) error {
	return func(ctx context.Context, e *exchange) error {
		e.running.Add(1)
		defer e.running.Add(-1)
		request := Request(new(T))
		if err := e.receive(ctx, request); err != nil {
			return err
		}
		response, err := do(e.call, ctx, request)
		e.setWarning()
		if err != nil {
			return err
		}

		e.call.AwaitClient()
		if e.send(ctx, response, e.from.Disconnect) != nil {
			return errUndelivered
		}
		return nil
	}
}

// errUndelivered must not have a code which promises that the call had no effect.
var errUndelivered = errcode.New(errcode.OutcomeUnknown, "the response could not be delivered")

func watch(ctx context.Context, e *exchange) error {
	request := new(gatewaypb.WatchRequest)
	if err := e.receive(ctx, request); err != nil {
		return err
	}

	var first sync.Once
	return e.call.Watch(ctx, request, func(r *gatewaypb.WatchResponse) error {
		first.Do(e.setWarning)
		return e.sendEvent(ctx, r)
	})
}
