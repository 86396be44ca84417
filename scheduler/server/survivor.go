package server

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/internal/takeover"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/security/guard"
)

// This file has the scheduler's part of the steps in package survivor.

// askIfLostEvery is the time between two rounds of askIfLost.
const askIfLostEvery = 2 * time.Second

// loadNotice reads the cluster's notice. If req is not nil, it first prepares the database for it.
func (s *Server) loadNotice(ctx context.Context, cluster uint64, req *survivor.Request) error {
	var notice survivor.Notice
	item, err := s.member.KV().Get(ctx, storage.LostPath)
	if err != nil {
		return err
	}
	if item != nil {
		if err := json.Unmarshal(item.Value, &notice); err != nil {
			return &storage.Corrupt{Key: item.Key, What: err.Error()}
		}
	}
	notice.Cluster = cluster

	if req != nil {
		notice.Generation = max(notice.Generation+1, uint64(s.env.Now().UnixMilli()))
		notice.Members = append(notice.Members, req.Lost...)
		if err := s.continueAlone(ctx, notice); err != nil {
			return err
		}
		s.log.Warn("members declared lost, the cluster continues without them", "lost", req.Lost)
	}

	s.notice.Store(&notice)
	return s.member.FinishRecovery()
}

// continueAlone stores a notice, and allows for the writes that only the lost members had.
func (s *Server) continueAlone(ctx context.Context, notice survivor.Notice) error {
	kv := s.member.KV()
	ops, err := takeover.AfterLostMajority(ctx, kv)
	if err != nil {
		return err
	}

	for _, op := range recoveredCounters(s.env.Now()) {
		stored, err := kv.Get(ctx, op.Key)
		if err != nil {
			return err
		}
		if stored == nil || slices.Compare(stored.Value, op.Value) < 0 { // the numbers are big endian
			ops = append(ops, op)
		}
	}

	_, err = kv.Commit(ctx, storage.Txn{Then: append(ops, storage.Put(storage.LostPath, []byte(notice.Encode())))})
	return err
}

// exchangeNotices adds this member's notice to the response to GetMembers. It ends the member if the
// caller is a store that knows it to be lost.
func (s *Server) exchangeNotices(ctx context.Context) error {
	own := s.notice.Load()
	if own == nil {
		return nil
	}

	// The directory stays usable, because a store's certificate must not be enough to destroy it.
	md, _ := metadata.FromIncomingContext(ctx)
	if survivor.NoticeIn(md).Excludes(s.config.Name, *own) && guard.CallAllowed(ctx, &s.config.Security, guard.Peer) {
		s.fail(&NotMember{Why: fmt.Sprintf("a store reports that member %s was removed from its cluster in a recovery: "+
			"to add it again, empty %s and start it", s.config.Name, s.config.DataDir)})
		return errNoLeader
	}

	if notice := s.currentNotice(*own); !notice.Empty() {
		_ = grpc.SetHeader(ctx, metadata.Pairs(survivor.Header, notice.Encode())) // or the caller has gone
	}
	return nil
}

// currentNotice adds the lost stores to the stored notice. It omits the members that have joined
// again, because after a downgrade they could not show their generation.
func (s *Server) currentNotice(n survivor.Notice) survivor.Notice {
	n.Members = slices.DeleteFunc(slices.Clone(n.Members), func(name string) bool {
		return slices.ContainsFunc(s.member.List(), func(x member.Info) bool { return x.Name == name })
	})

	if t := s.term.Load(); t != nil {
		for _, store := range t.cluster.Stores() {
			if store.Removed() && store.Meta.PhysicallyDestroyed {
				n.Stores = append(n.Stores, store.Meta.Id)
			}
		}
	}
	return n
}

// keepAskingIfLost is for a member that was only cut off while the cluster was recovered.
func (s *Server) keepAskingIfLost() {
	for env.Real().Sleep(s.ctx, askIfLostEvery) == nil {
		if err := s.askIfLost(); err != nil {
			s.fail(err)
			return
		}
	}
}

// askIfLost returns an error if another member has continued the cluster without this one.
func (s *Server) askIfLost() error {
	ctx, cancel := context.WithTimeout(s.ctx, member.ProbeTimeout)
	defer cancel()

	var addrs []string
	for _, url := range s.member.ClientURLs() {
		addrs = append(addrs, member.Authority(url))
	}

	var lost atomic.Bool
	var calls sync.WaitGroup
	for _, addr := range addrs {
		if addr == member.Authority(s.clientURL) {
			continue
		}
		calls.Go(func() {
			if s.noticeAt(ctx, addr, addrs).Excludes(s.config.Name, *s.notice.Load()) {
				lost.Store(true)
			}
		})
	}
	calls.Wait()

	if lost.Load() {
		return s.member.MarkRemoved()
	}
	return nil
}

// noticeAt returns the notice of one of the members, or an empty one if it does not respond.
func (s *Server) noticeAt(ctx context.Context, addr string, members []string) survivor.Notice {
	var header metadata.MD
	if conn, err := s.peers.conn(addr, members); err == nil {
		// The header also comes with an error.
		_, _ = pdpb.NewPDClient(conn).GetMembers(ctx, new(pdpb.GetMembersRequest), grpc.Header(&header))
	}
	return survivor.NoticeIn(header)
}
