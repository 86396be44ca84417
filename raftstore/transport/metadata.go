package transport

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// Keys of a stream's metadata.
const (
	keyCluster     = "flotilla-cluster-id"
	keyFrom        = "flotilla-store-id"
	keyTo          = "flotilla-to-store-id"
	keyIncarnation = "flotilla-incarnation"
)

// A receiver offers to take compact messages (package raftframe) in its first header.
const (
	keyFrames     = "flotilla-raft-frames"
	compactFrames = "compact"
)

func offerCompact(stream grpc.ServerStream) error {
	return stream.SendHeader(metadata.Pairs(keyFrames, compactFrames))
}

// offersCompact waits for the receiver's header. A receiver whose Handler takes no compact messages,
// as in the course, sends none until the stream ends.
func offersCompact(stream grpc.ClientStream) bool {
	header, _ := stream.Header() // RecvMsg returns the error too
	return slices.Contains(header.Get(keyFrames), compactFrames)
}

// header is the metadata with which a stream opens.
type header struct {
	cluster     uint64
	from, to    uint64
	incarnation uint64 // grows with each start of the sending store
}

func (h header) outgoing(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx,
		keyCluster, strconv.FormatUint(h.cluster, 10),
		keyFrom, strconv.FormatUint(h.from, 10),
		keyTo, strconv.FormatUint(h.to, 10),
		keyIncarnation, strconv.FormatUint(h.incarnation, 10))
}

func headerOf(ctx context.Context) (h header, err error) {
	for key, field := range map[string]*uint64{keyCluster: &h.cluster, keyFrom: &h.from, keyTo: &h.to, keyIncarnation: &h.incarnation} {
		values := metadata.ValueFromIncomingContext(ctx, key)
		if len(values) != 1 {
			return header{}, status.Errorf(codes.InvalidArgument, "raft stream: metadata %s is missing or repeated", key)
		}
		if *field, err = strconv.ParseUint(values[0], 10, 64); err != nil {
			return header{}, status.Errorf(codes.InvalidArgument, "raft stream: metadata %s is not a number", key)
		}
	}
	return h, nil
}

// checkAddressee returns an error unless a stream is meant for this process, a store of
// this cluster.
func (h header) checkAddressee(cluster, store, incarnation uint64) error {
	switch {
	case h.cluster != cluster:
		return status.Errorf(codes.FailedPrecondition, "raft stream: store %d belongs to cluster %d, the sender to cluster %d", store, cluster, h.cluster)
	case h.to != store:
		return status.Errorf(codes.FailedPrecondition, "raft stream: %v", &StoreNotMatch{Asked: h.to, Actual: store})
	case h.from == store && h.incarnation == incarnation:
		return status.Errorf(codes.AlreadyExists, "raft stream: store %d has reached itself", store)
	case h.from == store || h.from == 0:
		return status.Errorf(codes.FailedPrecondition, fromItself, store, h.from)
	}
	return nil
}

// StoreNotMatch reports that a stream or message for one store arrived at another, as
// happens when an address is given to a new store.
type StoreNotMatch struct{ Asked, Actual uint64 }

func (e *StoreNotMatch) Error() string { return fmt.Sprintf(notMatch, e.Actual, e.Asked) }
