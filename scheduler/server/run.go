package server

import (
	"context"
	"fmt"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/election"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/internal/topology"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// newMember prepares the etcd member, which calls run once it is ready.
func (s *Server) newMember() {
	s.member = member.New(s.ctx, member.Options{
		Config: *s.config.member(), Dir: s.dir, ClientURL: s.clientURL, ClientAddr: s.Addr(), HTTP: s.peers.web,
		Env: s.env, Logger: s.log, Go: s.task, Fail: s.fail, Run: s.run, NoSync: s.host.NoSync, WrapKV: s.host.wrap,
		Guard: s.access.Guard.Handler, Recovery: s.recovery,
	})
	s.roster = member.NewRoster(s.member, member.RosterOptions{
		Lease: s.config.leaseTime(), Self: s.ownReport, Ask: s.reportOf, ZoneRank: s.zoneRank, WrongClock: s.hasWrongClock,
	})
}

// run joins the cluster and campaigns until the server closes.
func (s *Server) run() error {
	recovery, err := s.member.UnfinishedRecovery()
	if err != nil {
		return err
	}
	recoverID := s.config.RecoverClusterID
	if recovery != nil {
		recoverID = recovery.Cluster
	}

	var id uint64
	err = s.member.Retry("this member has not joined its cluster", func(ctx context.Context) (err error) {
		if id, err = s.joinCluster(recoverID); err != nil {
			return err
		}
		if err := s.loadNotice(ctx, id, recovery); err != nil {
			return err
		}
		if err := s.member.TakeSeat(ctx); err != nil {
			return err
		}
		return s.readSettings(ctx)
	})
	if err != nil {
		return err
	}
	if err := s.askIfLost(); err != nil {
		return err
	}

	self := &pdpb.Member{Name: s.config.Name, MemberId: s.member.ID(), ClientUrls: []string{s.clientURL}}
	value, err := self.Marshal()
	if err != nil {
		return err
	}
	elector := election.New(election.Options{
		KV: s.member.KV(), Value: value, Turn: s.member, Pulse: !s.config.single(), Lease: s.config.leaseTime(), Env: s.env, Logger: s.log,
		Own: func(value []byte) bool {
			m, err := decodeMember(value)
			return err == nil && m.MemberId == self.MemberId
		},
	})
	s.elector.Store(elector)
	s.clusterID.Store(id)
	s.health.serve(true)
	s.log.Info("scheduler joined its cluster", "cluster", id, "clients", s.clientURL)
	s.task(func() { s.follow(storage.LevelPath, s.noteLevel) })
	s.task(func() { s.follow(storage.SettingsPath, s.noteSettings) })
	s.task(s.recordSelf)
	s.task(func() { s.followed.Run(s.ctx, s.member.KV()) })
	if !s.config.single() {
		s.task(s.reportOwnLinks)
		s.task(s.keepAskingIfLost)
	}
	elector.Run(s.ctx, func(ctx context.Context, l *election.Leadership) error { return s.roster.HoldOffice(ctx, l, s.lead) })
	return nil
}

// joinCluster reads the cluster's identity, or makes it. recoverID is 0 except in a recovery.
func (s *Server) joinCluster(recoverID uint64) (uint64, error) {
	for {
		item, err := s.member.KV().Get(s.ctx, storage.ClusterIDPath)
		if err != nil {
			return 0, err
		}
		if item != nil {
			id, err := storage.DecodeNumber(item)
			if err == nil && id == 0 {
				err = &storage.Corrupt{Key: item.Key, What: "is 0"}
			}
			if err == nil && recoverID != 0 && recoverID != id {
				err = &complaint.Bad{Of: "scheduler", Key: "recover-cluster-id", Why: fmt.Sprintf("the data directory is of cluster %d already: give an empty one", id)}
			}
			return id, err
		}
		// Seconds in the high half and random bits in the low one, as in PD: ids of successive clusters
		// are far apart, and positive as signed integers.
		id := uint64(s.env.Now().Unix())&(1<<31-1)<<32 | uint64(s.env.Rand().Uint32()) | 1
		var state []storage.Op
		if recoverID != 0 {
			id, state = recoverID, recoveredPast(s.env.Now())
		} else if state, err = s.newClusterState(); err != nil {
			return 0, err
		}

		_, err = s.member.KV().Commit(s.ctx, storage.Txn{
			If:   []storage.Cond{{Key: storage.ClusterIDPath}},
			Then: append(state, storage.Put(storage.ClusterIDPath, storage.EncodeNumber(id))),
		})
		if err != nil && !errors.Is(err, storage.ErrConflict) {
			return 0, err
		}
	}
}

// recoveredPast returns the initial state for a cluster whose scheduler was lost.
func recoveredPast(now time.Time) []storage.Op {
	return append(recoveredCounters(now),
		storage.Put(storage.BootstrapPath, storage.EncodeNumber(cluster.FirstRegionLost)),
		storage.Put(storage.KindPath, []byte(kind.Undecided)), // the first store that registers knows it
		storage.Put(storage.TakeoverPath, []byte("{}")),
		storage.Put(storage.LostPath, []byte(survivor.Notice{Generation: uint64(now.UnixMilli())}.Encode())),
	)
}

// recoveredCounters returns ids, revisions and timestamps above those of lost schedulers.
//
// The last allocated id is unknown. But ids count from 1, and a cluster allocates fewer than one
// per millisecond, so the time exceeds them all, even after an earlier recovery.
func recoveredCounters(now time.Time) []storage.Op {
	const clocksDiffer = 10 * time.Second // and timestamps were made durable ahead of the clock
	return []storage.Op{
		storage.Put(storage.IDPath, storage.EncodeNumber(uint64(now.UnixMilli()))),
		storage.Put(storage.RevisionPath, storage.EncodeNumber(topology.AfterLoss(now))),
		storage.Put(storage.TimestampPath, storage.EncodeNumber(uint64(now.Add(clocksDiffer).UnixMilli()))),
	}
}
