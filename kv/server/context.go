package server

import (
	"context"
	"fmt"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// wrongCluster means that the request was made for another cluster.
type wrongCluster struct{ asked, actual uint64 }

func (e *wrongCluster) Error() string {
	return fmt.Sprintf("request is for cluster %d, this is cluster %d", e.asked, e.actual)
}

// unsupported means that the request asks for something this version does not offer.
type unsupported struct{ what string }

func (e *unsupported) Error() string { return e.what + " is not offered" }

// call holds the parameters from a request's context. It is comparable: requests with equal
// calls may be served together.
type call struct {
	ref     region.Ref
	timeout time.Duration // 0: none
	v2      bool          // of API V2: the gate checks the kind of the cluster
}

// maxTimeout bounds a client's timeout; a longer one means none.
const maxTimeout = time.Hour

// open reads the context of a request. A nil context names region 0, which no store has.
// A transactional command is for the leader, unless it calls onReplica.
func (s *Server) open(c *kvrpcpb.Context, txn bool) (call, error) {
	if id := c.GetClusterId(); id != 0 && id != s.o.ClusterID {
		return call{}, &wrongCluster{asked: id, actual: s.o.ClusterID}
	}
	if v := c.GetApiVersion(); v != kvrpcpb.APIVersion_V1 && v != kvrpcpb.APIVersion_V1TTL && (!isV2(c) || s.o.Gate == nil) {
		return call{}, &unsupported{what: "api version " + v.String()}
	}
	if extpb.Context(c).HasKeyspaceIdentity() {
		return call{}, &unsupported{what: "a keyspace of api version V3"}
	}
	if txn && s.o.Txn == nil {
		return call{}, &unsupported{what: "a transactional command"}
	}
	if i := c.GetIsolationLevel(); i < kvrpcpb.IsolationLevel_SI || i > kvrpcpb.IsolationLevel_RCCheckTS {
		return call{}, &unsupported{what: "isolation level " + i.String()}
	}
	opened := call{v2: isV2(c), ref: region.Ref{
		Region: c.GetRegionId(),
		Epoch:  region.Epoch{ConfVer: c.GetRegionEpoch().GetConfVer(), Version: c.GetRegionEpoch().GetVersion()},
		Peer:   c.GetPeer().GetId(),
		Store:  c.GetPeer().GetStoreId(),
		Term:   c.GetTerm(),

		Replica: c.GetReplicaRead() && !txn,
		Stale:   c.GetStaleRead() && !txn,
	}}
	if ms := c.GetMaxExecutionDurationMs(); ms > 0 && ms < uint64(maxTimeout/time.Millisecond) {
		opened.timeout = time.Duration(ms) * time.Millisecond
	}
	return opened, nil
}

// onReplica lets any replica serve a transactional read that asks for it. That holds only for snapshot
// isolation: the other levels depend on commits after the read's time, or ignore locks.
func onReplica(ref region.Ref, c *kvrpcpb.Context) region.Ref {
	if c.GetIsolationLevel() == kvrpcpb.IsolationLevel_SI {
		ref.Replica, ref.Stale = c.GetReplicaRead(), c.GetStaleRead()
	}
	return ref
}

// limit gives ctx the deadline of the call.
func (c call) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.timeout == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.timeout)
}

// checkForwarded refuses requests that were meant to be passed on to another
// store: served here they would be answered by the wrong one.
func checkForwarded(ctx context.Context) error {
	if len(metadata.ValueFromIncomingContext(ctx, "tikv-forwarded-host")) > 0 {
		return status.Error(codes.Unimplemented, "forwarding to another store is not offered")
	}
	return nil
}
