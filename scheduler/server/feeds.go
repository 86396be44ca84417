package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// EnableFeeds implements the client's EnableFeeds.
func (s schedulerService) EnableFeeds(ctx context.Context, req *pdpb.GetClusterConfigRequest) (*pdpb.GetClusterConfigResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	var since uint64 // only a store of 0.6.0 asks below the floor, and 0 tells it to reject the watch
	err = s.tryLevel(ctx, t, feature.Floor)
	switch {
	case err != nil:
	case t.catalog.MayBeUnused(): // that passes, so the watch should not fail
		return nil, status.Error(codes.Unavailable, "some regions have not reported to the scheduler: try again")
	case t.cluster.Level() >= feature.Floor:
		since, err = t.feedsSince(ctx)
	}
	if err != nil {
		header, err := s.refusal(err)
		return &pdpb.GetClusterConfigResponse{Header: header}, err
	}
	meta := t.cluster.Meta()
	extpb.Cluster(meta).AddTimestamp(since)
	return &pdpb.GetClusterConfigResponse{Header: s.header(), Cluster: meta}, nil
}

// storedFeedsSince implements api.Options.FeedsSince. Unlike EnableFeeds it changes nothing, so every
// client may ask.
func (s *Server) storedFeedsSince(ctx context.Context) (uint64, error) {
	item, err := s.member.KV().Get(ctx, storage.FeedsSincePath)
	if err != nil || item == nil {
		return 0, err
	}
	return storage.DecodeNumber(item)
}

// feedsSince returns the stored time from which watches may continue, and stores a new timestamp if
// there is none. A later time is always safe, so a scheduler that replaces a lost one takes its own.
// REQUIRES: the level is in force. kv/txn/reset_time.go has the reason.
func (t *term) feedsSince(ctx context.Context) (uint64, error) {
	for {
		item, err := t.kv.Get(ctx, storage.FeedsSincePath)
		if err != nil {
			return 0, err
		}
		if item != nil {
			return storage.DecodeNumber(item)
		}
		now, err := t.timestamp(ctx)
		if err != nil {
			return 0, err
		}
		_, err = t.kv.Commit(ctx, storage.Txn{
			If:   []storage.Cond{{Key: storage.FeedsSincePath}},
			Then: []storage.Op{storage.Put(storage.FeedsSincePath, storage.EncodeNumber(now))},
		})
		if !errors.Is(err, storage.ErrConflict) {
			return now, err
		}
	}
}
