package feedrpc

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"
	"google.golang.org/grpc/codes"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/kv/feed"
	"github.com/flotillakv/flotilla/kv/internal/gate"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/feedpb"
	"github.com/flotillakv/flotilla/proto/kind"
)

// admitFirst admits the request that says what kind of watch the stream is.
func (s *stream) admitFirst(ctx context.Context, req *feedpb.WatchRequest) error {
	if id := req.ClusterId; id != 0 && id != s.o.ClusterID {
		return statusErrorf(codes.FailedPrecondition, "the watch is for %s, %d, and this is cluster %d: "+
			"check the address, or watch again from the present", phrase.OtherCluster, id, s.o.ClusterID)
	}
	if len(req.Ranges) == 0 { // or a caller without any right could open a watch
		return statusErrorf(codes.InvalidArgument, "the first request has no range: add one, with empty bounds for all keys")
	}

	r := gate.Request{Mode: keyspace.Txn, V2: req.ApiV2, All: req.AllKeyspaces, Keyspace: req.KeyspaceId, ReadsCompressedEtcd: req.ReadsCompressedEtcd}
	if req.Raw {
		r.Mode = keyspace.Raw
	}
	s.rights = s.o.Gate.Watch(s.who, r)
	s.transactional = !req.Raw || req.ApiV2

	if err := s.admit(ctx, req); err != nil {
		return err
	}
	return s.checkKind()
}

func (s *stream) admit(ctx context.Context, req *feedpb.WatchRequest) error {
	ranges := boundsOf(req.Ranges)
	if err := s.rights.AdmitRanges(ctx, ranges); err != nil {
		return err
	}
	for _, r := range req.Ranges {
		if err := s.rights.AdmitTime(r.GetAfter()); err != nil {
			return err
		}
	}
	return s.charge(ctx, ranges)
}

func (s *stream) charge(ctx context.Context, ranges []keyspace.Range) error {
	if err := s.rights.Charge(ctx, ranges); err != nil {
		return statusErrorf(codes.ResourceExhausted, "%v; try again, or raise it with flotilla keyspace quota", err)
	}
	return nil
}

// admitRegion implements feed.Watcher.Admit.
func (s *stream) admitRegion(r *metapb.Region) (feed.Access, error) {
	switch err := s.rights.AdmitRegion(r); err {
	case nil:
		return feed.Readable, nil
	case gate.ErrEmpty:
		return feed.Empty, nil
	case gate.ErrLater:
		return feed.Undecided, nil
	default:
		return feed.Undecided, err
	}
}

// checkKind returns an error if the cluster is known to hold the other kind of data.
func (s *stream) checkKind() error {
	k, err := s.o.Kind()
	if is := k == kind.Transactional; k != kind.Undecided && is != s.transactional {
		return &request.WrongKind{Transactional: is}
	}
	return err
}

// bounded is a range or a slice of feed.proto.
type bounded interface {
	GetStart() []byte
	GetEnd() []byte
}

func boundsOf[B bounded](all []B) []keyspace.Range {
	ranges := make([]keyspace.Range, len(all))
	for i, b := range all {
		ranges[i] = keyspace.Range{Start: b.GetStart(), End: b.GetEnd()}
	}
	return ranges
}
