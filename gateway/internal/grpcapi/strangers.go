package grpcapi

import (
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/gateway/internal/core"
)

const (
	// maxStrangerCalls limits the calls of one connection that are served without a credential.
	// Further calls wait.
	maxStrangerCalls = 16

	// StrangerPatience is how long such a caller may take to send a request, or to receive a response.
	StrangerPatience = 5 * time.Second
)

var errCrowdedConnection = status.Error(codes.Unavailable, "flotilla: the connection has too many calls without a credential")

// ServeStranger serves a unary call that has no credential, and so counts toward no application. It
// counts toward its connection until the response is written, because gRPC keeps the call that long.
func ServeStranger(all *core.Connections, rpc grpc.ServerStream, handle func(decode func(any) error) (any, error)) error {
	ctx := rpc.Context()
	from := ConnectionOf(ctx)
	if !all.AwaitSlot(ctx, from.strangerCalls, nil) {
		return errCrowdedConnection
	}
	defer from.strangerCalls.Release()

	// SendLarge cannot follow a compressed copy of the response. This fails for the calls that come
	// through net/http, whose responses are never compressed.
	_ = grpc.SetSendCompressor(ctx, encoding.Identity)

	response, err := handle(func(request any) error {
		stall := time.AfterFunc(StrangerPatience, from.Disconnect)
		defer stall.Stop()
		return rpc.RecvMsg(request)
	})
	if err != nil {
		return err
	}

	data, err := proto.Marshal(response.(proto.Message))
	if err != nil {
		return err
	}
	return SendLarge(ctx, rpc, Client{Patience: StrangerPatience, Stalled: from.Disconnect}, data)
}
