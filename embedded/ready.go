package embedded

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// healthTimeout limits the wait for the scheduler's verdict: a cluster that is not healthy, for
// example because its disk is full, may still serve.
const healthTimeout = 5 * time.Second

// WaitReady waits until the cluster has served a read and the replicas have applied their leaders'
// committed entries. It then waits up to five seconds for the scheduler to report a healthy cluster.
func (c *Cluster) WaitReady(ctx context.Context) error {
	if err := c.readOnce(ctx); err != nil {
		return err
	}
	if err := poll(ctx, c.caughtUp); err != nil {
		return err
	}
	deadline := time.Now().Add(healthTimeout)
	return poll(ctx, func() bool {
		s := c.Scheduler()
		if s == nil {
			return true
		}
		report := s.Health()
		return report != nil && report.Healthy || time.Now().After(deadline)
	})
}

func poll(ctx context.Context, done func() bool) error {
	for !done() {
		if env.Real().Sleep(ctx, 2*time.Millisecond) != nil {
			return ctx.Err()
		}
	}
	return nil
}

// readOnce reads one key, in a transaction if the cluster is transactional.
func (c *Cluster) readOnce(ctx context.Context) error {
	s, err := scheduler.New(ctx, c.Endpoints(), scheduler.Options{})
	if err != nil {
		return err
	}
	defer s.Close()
	cluster, err := s.GetClusterConfig(ctx)
	if err != nil {
		return err
	}
	kv, err := client.Dial(ctx, c.Endpoints(), nil, client.Options{AllKeyspaces: true, Logger: c.options.Logger}) // disabled ones too
	if err != nil {
		return err
	}
	defer kv.Close()
	key := []byte("flotilla")
	if kind.Kind(extpb.Cluster(cluster).Kind()) == kind.Transactional {
		return kv.View(ctx, func(tx *client.Tx) error {
			_, _, err := tx.Get(ctx, key)
			return err
		})
	}
	_, _, err = kv.Get(ctx, key)
	return err
}

// caughtUp reports whether there is a leader, and every replica of a region with a leader has
// applied its committed entries. A leader that has served a read has committed in its term.
func (c *Cluster) caughtUp() bool {
	committed, replicas := make(map[uint64]uint64), make(map[uint64]int)
	for _, s := range c.Stores() {
		for _, r := range s.Store().Status().Regions {
			if r.Leads {
				committed[r.ID], replicas[r.ID] = r.Committed, r.Replicas
			}
		}
	}
	for _, s := range c.Stores() {
		for _, r := range s.Store().Status().Regions {
			if index, led := committed[r.ID]; led && r.Applied >= index {
				replicas[r.ID]--
			}
		}
	}
	for _, missing := range replicas {
		if missing > 0 {
			return false
		}
	}
	return len(replicas) > 0
}
