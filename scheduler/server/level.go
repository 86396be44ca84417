package server

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// RaiseLevel returns the level in force, for a store that needs the wanted one.
func (s schedulerService) RaiseLevel(ctx context.Context, req *pdpb.GetClusterConfigRequest) (*pdpb.GetClusterConfigResponse, error) {
	t, err := s.leading(req.Header)
	if err != nil {
		return nil, err
	}
	if err := s.tryLevel(ctx, t, extpb.GetClusterConfigRequest(req).Level()); err != nil {
		header, err := s.refusal(err)
		return &pdpb.GetClusterConfigResponse{Header: header}, err
	}
	return &pdpb.GetClusterConfigResponse{Header: s.header(), Cluster: t.cluster.Meta()}, nil
}

// tryLevel puts a level in force, and at least feature.Floor, unless a member or a store holds it back.
func (s *Server) tryLevel(ctx context.Context, t *term, wanted uint64) error {
	level := max(wanted, feature.Floor)
	if wanted <= t.cluster.Level() || t.catalog.MayBeUnused() || s.olderMember(ctx, level) != "" || ctx.Err() != nil {
		return nil
	}
	return t.cluster.RaiseLevel(ctx, level)
}

// olderMember returns a member that responds that it does not know a level, or "". It may lead next,
// and would admit older stores and misread newer locks. A member that is down holds nothing back.
func (s *Server) olderMember(ctx context.Context, level uint64) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), member.ProbeTimeout) // a canceled probe would count as down
	defer cancel()
	var older atomic.Pointer[string]
	older.Store(new(string))
	var probes sync.WaitGroup
	for _, x := range s.member.List() {
		if x.ID == s.member.ID() || len(x.ClientURLs) == 0 {
			continue
		}
		probes.Go(func() {
			if list := s.membersKnownTo(ctx, x.ClientURLs[0]); list.GetLeader() != nil && extpb.GetMembersResponse(list).Level() < level {
				older.Store(&x.Name)
			}
		})
	}
	probes.Wait()
	return *older.Load()
}

// markLevel makes the releases below a feature level refuse the data directory. A failure ends the
// member.
func (s *Server) markLevel(level uint64) error {
	err := s.dir.RaiseFormat(feature.Format(level))
	if err != nil {
		s.fail(err)
	}
	return err
}

// noteLevel marks the directory of a member that need not lead, as far as this release knows the
// level. It reports whether the mark can rise no further.
func (s *Server) noteLevel(item *storage.Item) (final bool, err error) {
	level, err := storage.DecodeNumber(item)
	if err != nil {
		return false, err
	}
	return level >= feature.Newest, s.markLevel(min(level, feature.Newest))
}
