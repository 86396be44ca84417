package feedrpc

import (
	"io"
	"math"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/rpc/arrival"
	"github.com/flotillakv/flotilla/kv/internal/wholemessages"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// The limits of one request.
const (
	maxRequestBytes  = 1 << 20
	maxRequestRanges = 16 << 10
)

var errTooLarge = statusErrorf(codes.InvalidArgument,
	"a request may have %d bytes and %d ranges: add the ranges in several requests", maxRequestBytes, maxRequestRanges)

// wireOf returns the wire under a stream, if this version of gRPC allows that.
func wireOf(rpc grpc.ServerStream) arrival.Wire {
	if w, is := grpc.ServerTransportStreamFromContext(rpc.Context()).(arrival.Wire); is {
		return w
	}
	return wholemessages.New(rpc)
}

// readRequest returns the next request, or io.EOF after the last one. It checks each limit before
// it spends the memory.
func readRequest(w arrival.Wire) (*feedpb.WatchRequest, error) {
	m, err := arrival.Next(w, math.MaxInt)
	if err != nil {
		return nil, err
	}
	if m.Left > maxRequestBytes {
		return nil, errTooLarge
	}
	content, err := m.Content()
	if err != nil {
		return nil, malformed(err)
	}
	data, err := io.ReadAll(io.LimitReader(content, maxRequestBytes+1))
	switch {
	case err != nil:
		return nil, malformed(err)
	case len(data) > maxRequestBytes || countRanges(data) > maxRequestRanges:
		return nil, errTooLarge
	case m.Left > 0:
		return nil, malformed(io.ErrUnexpectedEOF)
	}
	req := new(feedpb.WatchRequest)
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(data, req); err != nil {
		return nil, malformed(err)
	}
	return req, nil
}

func malformed(err error) error {
	return statusErrorf(codes.InvalidArgument, "the message is not a WatchRequest of feed.proto: %v", err)
}

// countRanges counts the ranges of an encoded request. Decoding makes an empty one 50 times as
// large.
func countRanges(data []byte) (ranges int) {
	const rangesField = 5
	for {
		field, _, length := protowire.ConsumeField(data)
		if length < 0 {
			return ranges
		}
		data = data[length:]
		if field == rangesField {
			ranges++
		}
	}
}
