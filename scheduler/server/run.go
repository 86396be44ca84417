package server

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/complaint"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/election"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// enter starts etcd. A member with a peer port and without data must ask the others first, and
// does so in the background.
func (s *Server) enter() error {
	c, begin := s.config, s.found
	switch fresh := !s.dir.hasData(); {
	case fresh && c.Join != "":
		begin = s.join
	case fresh && s.dir.joining():
		return notMember("data directory %s has begun to join a cluster: start it with --join again, or empty it", c.DataDir)
	case c.Join != "":
		s.log.Info("join is ignored: this member stays in the cluster of its data directory", "dir", c.DataDir)
		c.InitialCluster = ""
		return s.openEtcd(&c)
	case !fresh || c.single():
		return s.openEtcd(&c)
	}
	if c.RecoverClusterID != 0 && (c.Join != "" || strings.Contains(c.InitialCluster, ",")) {
		s.log.Warn("this member waits for other members; to recover the cluster with it alone, " +
			"empty its data directory, and start it without join and initial-cluster")
	}
	port, err := s.openWaitingPort()
	if err != nil {
		return err
	}
	s.task(func() {
		if err := begin(port); err != nil {
			s.fail(err)
		}
	})
	return nil
}

// openEtcd starts etcd and the tasks that need it.
func (s *Server) openEtcd(c *Config) error {
	m, err := s.startEtcd(c)
	if err != nil {
		return err
	}
	if s.kv = storage.NewEtcd(m.client); s.host.wrap != nil {
		s.kv = s.host.wrap(s.kv)
	}
	s.etcd.Store(m)
	switch {
	case m.Server.IsIDRemoved(m.id()):
		return s.removed()
	case c.single() && len(m.otherVoters()) > 0:
		return &complaint.Bad{Of: "scheduler", Key: "peer-urls", Why: "must be set, because this member's cluster has other members"}
	}
	s.task(s.watchEtcd)
	s.task(s.watchQuota)
	if !c.single() {
		s.task(func() {
			if err := (mover{s, m}).keepPeerURL(); err != nil {
				s.fail(err)
			}
		})
	}
	s.task(func() {
		if err := s.run(m); err != nil {
			s.fail(err)
		}
	})
	return nil
}

// watchEtcd ends the member when etcd ends inside it.
func (s *Server) watchEtcd() {
	m := s.etcd.Load()
	select {
	case err := <-m.Err():
		s.fail(errors.Wrap(err, "etcd failed"))
	case <-m.Server.StopNotify(): // it has no other reason to stop by itself
		_ = s.env.Sleep(s.ctx, time.Second) // the response to the removal may pass through this member
		s.fail(s.removed())
	case <-s.ctx.Done():
	}
}

// run joins the cluster and campaigns until the server closes.
func (s *Server) run(m *etcdMember) error {
	if err := m.awaitReady(s.ctx); err != nil {
		return err
	}
	if err := s.dir.markJoined(); err != nil {
		return err
	}
	var id uint64
	err := s.retry("this member has not joined its cluster", func(ctx context.Context) (err error) {
		if id, err = s.joinCluster(); err != nil {
			return err
		}
		return s.takeSeat(ctx)
	})
	if err != nil {
		return err
	}
	self := &pdpb.Member{Name: s.config.Name, MemberId: m.id(), ClientUrls: []string{s.clientURL}}
	value, err := self.Marshal()
	if err != nil {
		return err
	}
	elector := election.New(election.Options{
		KV: s.kv, Value: value, Turn: m, Pulse: !s.config.single(), Lease: s.config.leaseTime(), Env: s.env, Logger: s.log,
		Own: func(value []byte) bool {
			m, err := decodeMember(value)
			return err == nil && m.MemberId == self.MemberId
		},
	})
	s.elector.Store(elector)
	s.clusterID.Store(id)
	s.health.serve(true)
	s.log.Info("scheduler joined its cluster", "cluster", id, "clients", s.clientURL)
	s.task(func() { s.follow(storage.KindPath, s.noteKind) })
	s.task(func() { s.follow(storage.LevelPath, s.noteLevel) })
	elector.Run(s.ctx, s.holdOffice)
	return nil
}

// joinCluster reads the cluster's identity, or makes it.
func (s *Server) joinCluster() (uint64, error) {
	for {
		item, err := s.kv.Get(s.ctx, storage.ClusterIDPath)
		if err != nil {
			return 0, err
		}
		if item != nil {
			id, err := storage.DecodeNumber(item)
			if err == nil && id == 0 {
				err = &storage.Corrupt{Key: item.Key, What: "is 0"}
			}
			if wanted := s.config.RecoverClusterID; err == nil && wanted != 0 && wanted != id {
				err = &complaint.Bad{Of: "scheduler", Key: "recover-cluster-id", Why: fmt.Sprintf("the data directory is of cluster %d already: give an empty one", id)}
			}
			return id, err
		}
		// Seconds in the high half and random bits in the low one, as in PD: ids of successive clusters
		// are far apart, and positive as signed integers.
		id := uint64(s.env.Now().Unix())&(1<<31-1)<<32 | uint64(s.env.Rand().Uint32()) | 1
		var past []storage.Op
		if s.config.RecoverClusterID != 0 {
			id, past = s.config.RecoverClusterID, recoveredPast(s.env.Now())
		}
		_, err = s.kv.Commit(s.ctx, storage.Txn{
			If:   []storage.Cond{{Key: storage.ClusterIDPath}},
			Then: append(past, storage.Put(storage.ClusterIDPath, storage.EncodeNumber(id))),
		})
		if err != nil && !errors.Is(err, storage.ErrConflict) {
			return 0, err
		}
	}
}

// recoveredPast returns the initial state for a cluster whose scheduler was lost.
//
// The last allocated id is unknown. But ids count from 1, and a cluster allocates fewer than one
// per millisecond, so the time exceeds them all, even after an earlier recovery.
func recoveredPast(now time.Time) []storage.Op {
	const clocksDiffer = 10 * time.Second // and timestamps were made durable ahead of the clock
	return []storage.Op{
		storage.Put(storage.BootstrapPath, storage.EncodeNumber(cluster.FirstRegionLost)),
		storage.Put(storage.KindPath, []byte(kind.Undecided)), // the first store that registers knows it
		storage.Put(storage.TakeoverPath, []byte("{}")),
		storage.Put(storage.IDPath, storage.EncodeNumber(uint64(now.UnixMilli()))),
		storage.Put(storage.TimestampPath, storage.EncodeNumber(uint64(now.Add(clocksDiffer).UnixMilli()))),
	}
}
