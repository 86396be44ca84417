package core

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/extpb"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// catalogLife is how long a keyspace's name is trusted without asking the scheduler.
const catalogLife = time.Second

// cluster caches what the scheduler says about the kind of data and the keyspaces.
type cluster struct {
	scheduler *scheduler.Client
	decided   atomic.Pointer[kind.Kind] // never changes once it is set
	catalog   atomic.Pointer[catalog]
	fetching  *semaphore.Weighted // one call at a time fetches the catalog
}

type catalog struct {
	keyspaces map[string]*keyspace.Keyspace
	asked     time.Time
	err       error // of that request; the keyspaces are then those of an earlier one
}

func newCluster(s *scheduler.Client) *cluster {
	c := &cluster{scheduler: s, fetching: semaphore.NewWeighted(1)}
	c.catalog.Store(&catalog{})
	return c
}

// HoldsRawKeys reports whether a request has found that the cluster holds raw keys. Later requests
// then need no scheduler for the regions that the service knows.
func (s *Service) HoldsRawKeys() bool {
	is := s.cluster.decided.Load()
	return is != nil && *is == kind.Raw
}

func (c *cluster) kind(ctx context.Context) (kind.Kind, error) {
	if is := c.decided.Load(); is != nil {
		return *is, nil
	}
	config, err := c.scheduler.GetClusterConfig(ctx)
	if errors.As(err, new(*scheduler.NotBootstrapped)) || err == nil && config == nil {
		return kind.Undecided, nil
	}
	if err != nil {
		return kind.Undecided, err
	}
	is := kind.Kind(extpb.Cluster(config).Kind())
	if is != kind.Undecided {
		c.decided.Store(&is)
	}
	return is, nil
}

// keyspace returns the keyspace that has a name now. A new keyspace is found at once. While the
// scheduler is down, names keep their meaning, because stores continue to serve raw keys.
func (c *cluster) keyspace(ctx context.Context, name string) (*keyspace.Keyspace, error) {
	if err := keyspace.CheckName(name); err != nil {
		return nil, Invalid("%v", err)
	}
	now, last := time.Now(), c.catalog.Load()
	k := last.keyspaces[name]
	known := k != nil && k.State == keyspace.Enabled
	if known && now.Sub(last.asked) < catalogLife {
		return k, nil
	}
	if !c.fetching.TryAcquire(1) {
		if known && last.err != nil {
			return k, nil
		}
		if err := c.fetching.Acquire(ctx, 1); err != nil {
			return nil, &client.Canceled{Op: "look up the keyspace", Cause: err}
		}
	}
	defer c.fetching.Release(1)
	if last = c.catalog.Load(); !last.asked.After(now) {
		last = c.fetch(ctx, last)
		c.catalog.Store(last)
	}
	switch k := last.keyspaces[name]; {
	case k != nil:
		return k, nil
	case last.err != nil:
		return nil, last.err
	case name == keyspace.DefaultName: // its first write creates it
		return &keyspace.Keyspace{ID: keyspace.DefaultID, Name: name}, nil
	}
	return nil, errcode.New(errcode.FailedPrecondition, fmt.Sprintf("the cluster has no keyspace %q: see flotilla keyspace list", name))
}

// fetch asks for the catalog. Other calls share the result, so it does not end with ctx.
func (c *cluster) fetch(ctx context.Context, last *catalog) *catalog {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
	defer cancel()
	next := &catalog{keyspaces: map[string]*keyspace.Keyspace{}, asked: time.Now()}
	fetched, err := c.scheduler.Catalog(ctx)
	if err != nil {
		return &catalog{keyspaces: last.keyspaces, asked: time.Now(), err: err}
	}
	for i := range fetched.Keyspaces {
		if k := &fetched.Keyspaces[i]; k.State != keyspace.Tombstone {
			next.keyspaces[k.Name] = k
		}
	}
	return next
}
