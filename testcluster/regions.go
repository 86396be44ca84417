package testcluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// Leader returns the store that leads the region of key, and waits for an election if necessary.
// A leader that is cut off from the majority of its replicas does not count.
func (c *Cluster) Leader(key []byte) (leader Member) {
	c.t.Helper()
	c.control("Leader", func(ctx context.Context) error {
		if err := c.learnKind(ctx); err != nil {
			return err
		}
		return retry(ctx, func() (err error) {
			leader, _, err = c.leader(c.position(key))
			return err
		})
	})
	return leader
}

// leader returns the store that now leads the region at a position, and that region.
func (c *Cluster) leader(position []byte) (Member, *metapb.Region, error) {
	for i := range c.stores {
		if s := c.cluster.Store(i); s != nil {
			if r := s.Store().RegionFor(position); r != nil && c.leads(storeAt(i), r) {
				return storeAt(i), r, nil
			}
		}
	}
	return 0, nil, errors.New("the region has no leader: a majority of its stores must run and reach each other")
}

// leads reports whether a store leads a region, and a majority that it reaches follows it.
func (c *Cluster) leads(m Member, r *metapb.Region) bool {
	own, following := c.replica(m, r.Id), 0
	if !own.Leads {
		return false
	}
	for i := range c.stores {
		if other := c.replica(storeAt(i), r.Id); other.Term == own.Term && other.Leader == own.Peer && c.network.reaches(m, storeAt(i)) {
			following++
		}
	}
	return following > len(r.Peers)/2
}

// replica returns the state of a region on a store; zero if the store is killed or has no replica.
func (c *Cluster) replica(m Member, id uint64) raftstore.RegionStatus {
	if s := c.cluster.Store(m.index()); s != nil {
		for _, r := range s.Store().Status().Regions {
			if r.ID == id {
				return r
			}
		}
	}
	return raftstore.RegionStatus{}
}

// SplitTxn makes a region begin at each of the keys of a transactional cluster. It returns when the
// scheduler knows the new regions and their leaders. A cluster without data becomes transactional.
func (c *Cluster) SplitTxn(keys ...[]byte) {
	c.t.Helper()
	c.control("SplitTxn", func(ctx context.Context) error { return c.split(ctx, kind.Transactional, keys) })
}

// SplitRaw is SplitTxn for a raw cluster. A cluster without data becomes raw.
func (c *Cluster) SplitRaw(keys ...[]byte) {
	c.t.Helper()
	c.control("SplitRaw", func(ctx context.Context) error { return c.split(ctx, kind.Raw, keys) })
}

func (c *Cluster) split(ctx context.Context, wanted kind.Kind, keys [][]byte) error {
	if !c.runs(Scheduler) {
		return errors.New("a split needs the scheduler: restart it first")
	}
	if slices.ContainsFunc(keys, func(key []byte) bool { return len(key) == 0 }) {
		return errors.New("a key is empty")
	}
	s, err := c.dialScheduler(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	decided, err := s.DecideKind(ctx, wanted)
	if err != nil {
		return err
	}
	if c.kind = decided; decided != wanted {
		return fmt.Errorf("the cluster is %s: use the other of SplitRaw and SplitTxn", decided)
	}
	for _, key := range keys {
		if err := retry(ctx, func() error { return c.splitAt(ctx, c.position(key)) }); err != nil {
			return err
		}
	}
	for _, key := range keys {
		if err := retry(ctx, func() error { return knowsBound(ctx, s, c.position(key)) }); err != nil {
			return err
		}
	}
	return nil
}

// splitAt makes a region begin at a position, unless one does.
func (c *Cluster) splitAt(ctx context.Context, position []byte) error {
	m, r, err := c.leader(position)
	if err != nil {
		return err
	}
	if !c.network.reaches(m, Scheduler) {
		return final{fmt.Errorf("a split needs the scheduler, and the leader on %v is cut off from it: call Heal first", m)}
	}
	_, err = c.cluster.Store(m.index()).Store().Split(ctx, region.Ref{Region: r.Id, Epoch: region.EpochOf(r)}, [][]byte{position})
	if errors.As(err, new(*region.EntryTooLarge)) {
		return final{fmt.Errorf("a key is too long: %w", err)}
	}
	return err
}

// knowsBound returns an error unless the scheduler knows the regions on both sides of a position,
// and their leaders.
func knowsBound(ctx context.Context, s *scheduler.Client, position []byte) error {
	right, err := s.GetRegion(ctx, position)
	if err != nil {
		return err
	}
	left, err := s.GetPrevRegion(ctx, position)
	if err != nil {
		return err
	}
	if left == nil || right == nil || left.Leader.GetId() == 0 || right.Leader.GetId() == 0 || !bytes.Equal(right.Meta.StartKey, position) {
		return errors.New("the scheduler has not heard of the new regions")
	}
	return nil
}

// position returns a user's key in the form that the bounds of regions have.
func (c *Cluster) position(key []byte) []byte {
	if c.kind == kind.Transactional {
		return mvcc.EncodeKey(key)
	}
	return bytes.Clone(key) // a region may keep it
}

// learnKind asks the scheduler whether a write has decided the kind. None can while it is killed.
func (c *Cluster) learnKind(ctx context.Context) error {
	if c.kind != kind.Undecided || !c.runs(Scheduler) {
		return nil
	}
	s, err := c.dialScheduler(ctx)
	if err != nil {
		return err
	}
	defer s.Close()
	config, err := s.GetClusterConfig(ctx)
	if err == nil {
		c.kind = kind.Kind(extpb.Cluster(config).Kind())
	}
	return err
}

func (c *Cluster) dialScheduler(ctx context.Context) (*scheduler.Client, error) {
	return scheduler.New(ctx, []string{c.Endpoint()}, scheduler.Options{})
}

// final is an error that a retry cannot mend.
type final struct{ error }

// retry calls try until it succeeds or returns a final error, or ctx ends.
func retry(ctx context.Context, try func() error) error {
	mayPass := func(err error) bool { return !errors.As(err, new(final)) }
	err := backoff.Retry{If: mayPass, Pause: 2 * time.Millisecond}.Do(ctx, try)
	if err != nil && mayPass(err) {
		return fmt.Errorf("timed out: %w", err)
	}
	return err
}
