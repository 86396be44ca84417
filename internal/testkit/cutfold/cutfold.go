// Package cutfold interrupts the fold of an etcd keyspace between two regions, as the death of its
// sequencer would. The keyspace must be split at Bound, and its client must commit in two phases.
package cutfold

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/etcdrow"
)

// Bound is the row at which the second region begins. The folded position is in the first.
const Bound = string(etcdrow.Key) + "m"

const prefixBytes = 4 // of a keyspace

// Cut lets a client send nothing more, from its commit of the second region's rows on.
type Cut struct{ happened atomic.Bool }

// Happened reports whether the first region has committed a fold, whose locks remain in the second.
func (c *Cut) Happened() bool { return c.happened.Load() }

// DialOptions returns the options for the client's connections to the stores.
func (c *Cut) DialOptions() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithChainStreamInterceptor(func(
		ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		opened, err := open(ctx, desc, conn, method, o...)
		return stream{opened, c}, err
	})}
}

type stream struct {
	grpc.ClientStream
	*Cut
}

func (s stream) SendMsg(m any) error {
	frame, _ := m.(*tikvpb.BatchCommandsRequest)
	for _, req := range frame.GetRequests() {
		for _, key := range req.GetCommit().GetKeys() {
			if key[prefixBytes] == etcdrow.Key && string(key[prefixBytes:]) >= Bound {
				s.happened.Store(true)
			}
		}
	}
	if s.Happened() {
		return errors.New("the sequencer has died")
	}
	return s.ClientStream.SendMsg(m)
}
