package wire

import (
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/client/internal/stream"
)

// Arrived reports whether the store may have received an unanswered request.
func Arrived(err error) bool {
	var l *stream.Lost
	if !errors.As(err, &l) {
		return false
	}
	_, refused := Refusal(err)
	return !refused
}

// Refusal reports whether the server rejected the call or stream before reading a request.
func Refusal(err error) (reason string, refused bool) {
	var cause interface{ GRPCStatus() *status.Status } // status.FromError would add our words to the server's
	if !errors.As(err, &cause) {
		return "", false
	}
	switch st := cause.GRPCStatus(); st.Code() {
	case codes.PermissionDenied, codes.Unauthenticated, codes.Unimplemented:
		return st.Message(), true
	}
	return "", false
}

// CallUnary makes a unary call. Its error distinguishes a request that was not sent from
// one whose response was lost.
func CallUnary(ctx context.Context, cmd Command, l *stream.Lane, header *kvrpcpb.Context) (stream.Answer, error) {
	var reached peer.Peer
	a, err := Call(ctx, cmd, l.RPC, header, grpc.Peer(&reached))
	switch {
	case err == nil:
		return a, nil
	case reached.Addr == nil:
		return nil, errors.WithMessage(stream.ErrNotSent, err.Error())
	}
	return nil, &stream.Lost{Cause: err}
}
