package kubeload

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/tests/measure"
)

// clients has a connection for each busy resource, as an API server does. The quiet ones share the last.
type clients [busyResources + 1]*clientv3.Client

func (all *clients) dial(o Options, server int) (err error) {
	for i := 0; err == nil && i < len(all); i++ {
		all[i], err = o.Dial(server)
	}
	return err
}

func (all *clients) close() {
	for _, c := range all {
		if c != nil {
			_ = c.Close() // no request is in progress
		}
	}
}

// apiServer keeps a cache of each resource up to date. Its clients outlast a restart, because the other
// servers would take over its requests.
type apiServer struct {
	cluster *Cluster
	number  int
	clients clients

	caches   [busyResources]*cache
	cancel   context.CancelFunc
	watching sync.WaitGroup
}

// cache is what a watch has told an API server about a resource.
type cache struct {
	resource resource
	opened   time.Time

	mu       sync.Mutex
	versions map[uint32]uint32
	revision int64
}

// A loader returns the versions of a resource, and their revision.
type loader func(context.Context, *clientv3.Client, resource) (map[uint32]uint32, int64, error)

// acknowledged is the loader of servers that have run for long. REQUIRES: nobody writes.
func (c *Cluster) acknowledged(ctx context.Context, from *clientv3.Client, r resource) (map[uint32]uint32, int64, error) {
	revision, err := c.revision(ctx, from)
	return maps.Clone(c.versions[r]), revision, err
}

// startWatching returns when all caches are loaded, and their watches are open.
func (s *apiServer) startWatching(load loader) error {
	var ctx context.Context
	ctx, s.cancel = context.WithCancel(s.cluster.ctx)
	return measure.Each([]resource{pods, leases, nodes, events, busyResources}, func(r resource) (err error) {
		if r == busyResources {
			return s.watchQuiet(ctx)
		}
		k := &cache{resource: r}
		if k.versions, k.revision, err = load(ctx, s.clients[r], r); err != nil {
			return err
		}
		k.opened, s.caches[r] = time.Now(), k
		return s.watch(ctx, s.clients[r], prefixes[r], k.revision, func(e *clientv3.Event) error { return k.apply(s.cluster, e) })
	})
}

func (s *apiServer) watchQuiet(ctx context.Context) error {
	client := s.clients[busyResources]
	for i := range quietResources {
		empty, err := client.Get(ctx, quietPrefix(i), clientv3.WithPrefix(), clientv3.WithLimit(listPage))
		if err == nil {
			err = s.watch(ctx, client, quietPrefix(i), empty.Header.Revision, func(e *clientv3.Event) error {
				return fmt.Errorf("the watch of %s has an event of %s", quietPrefix(i), e.Kv.Key)
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// watch passes on the events after a revision in the background, until ctx ends.
func (s *apiServer) watch(ctx context.Context, from *clientv3.Client, prefix string, after int64, apply func(*clientv3.Event) error) error {
	responses := from.Watch(ctx, prefix,
		clientv3.WithPrefix(), clientv3.WithRev(after+1), clientv3.WithPrevKV(), clientv3.WithCreatedNotify())
	if first := <-responses; !first.Created || first.Err() != nil {
		return fmt.Errorf("the watch of %s was not created: %w", prefix, cmp.Or(first.Err(), context.Cause(ctx)))
	}
	s.watching.Go(func() {
		var err error
		for response := range responses {
			err = response.Err()
			for i := 0; err == nil && i < len(response.Events); i++ {
				err = apply(response.Events[i])
			}
			if err != nil {
				break
			}
		}
		if ctx.Err() == nil {
			s.cluster.abort(fmt.Errorf("API server %d has lost its watch of %s: %w", s.number, prefix, err))
		}
	})
	return nil
}

func (s *apiServer) stopWatching() {
	if s.cancel != nil {
		s.cancel()
	}
	s.watching.Wait()
}

// Restart lets the last API server list everything, and watch from there. The events of the writes
// during a list are late in any case, so their latencies do not count.
func (c *Cluster) Restart() error {
	s := c.servers[Servers-1]
	s.stopWatching()
	return s.startWatching(c.list)
}

// apply checks that an event continues the versions of its object, and has the right previous value.
func (k *cache) apply(c *Cluster, e *clientv3.Event) (err error) {
	var previous, next stamp
	if e.PrevKv != nil {
		if previous, err = k.resource.check(e.Kv.Key, e.PrevKv.Value); err != nil {
			return fmt.Errorf("the previous value: %w", err)
		}
	}
	id, continues := previous.id, e.PrevKv != nil
	if e.Type == mvccpb.Event_PUT {
		if next, err = k.resource.check(e.Kv.Key, e.Kv.Value); err != nil {
			return err
		}
		id, continues = next.id, next.version == previous.version+1
		if next.due.After(k.opened) {
			c.events.add(next.due, c.o.Limit)
		}
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	if !continues || e.Kv.ModRevision < k.revision || k.resource != events && k.versions[id] != previous.version {
		return fmt.Errorf("the event of %s at revision %d has version %d with the previous value of version %d, and the last event had version %d",
			e.Kv.Key, e.Kv.ModRevision, next.version, previous.version, k.versions[id])
	}
	k.revision = e.Kv.ModRevision
	if next.version == 0 || k.resource == events {
		delete(k.versions, id)
	} else {
		k.versions[id] = next.version
	}
	return nil
}

// checkCaches returns an error unless all watches have delivered all acknowledged writes.
func (c *Cluster) checkCaches() error {
	for _, s := range c.servers {
		for _, k := range s.caches {
			if err := k.checkComplete(c); err != nil {
				return fmt.Errorf("the cache of %s in API server %d: %w", prefixes[k.resource], s.number, err)
			}
		}
	}
	return nil
}

func (k *cache) checkComplete(c *Cluster) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.revision < c.written[k.resource] {
		return fmt.Errorf("%w: it is at revision %d of %d", ErrBacklog, k.revision, c.written[k.resource])
	}
	return c.compare(k.resource, k.versions)
}
