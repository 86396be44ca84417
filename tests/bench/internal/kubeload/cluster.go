package kubeload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

const (
	// Servers is the number of API servers.
	Servers = 3

	// PodsPerNode is that of Kubernetes's tests of scalability.
	PodsPerNode = 30

	eventLife      = time.Minute
	eventsPerLease = 1000
	leaseReuse     = 10 * time.Second

	// One transaction of Fill stays below etcd's limits for a request.
	fillBatch, fillCallers = 64, 4
)

// Options describe a Cluster.
type Options struct {
	Nodes, Pods int

	// Dial returns a new client for one of the API servers, which are numbered from 0.
	Dial func(server int) (*clientv3.Client, error)

	// Patience is how long a failed request is repeated. With 0, its first error ends the load.
	Patience time.Duration

	// Limit is the latency from which Slow counts a write or an event.
	Limit time.Duration
}

// Cluster is a Kubernetes cluster, as etcd sees it. Call Fill, Start and Stop once each.
type Cluster struct {
	o       Options
	servers [Servers]*apiServer
	lastID  atomic.Uint32

	// These exist before the load starts.
	nodes, leases []*object

	mu       sync.Mutex
	idlePods []*object                        // that may end
	versions [busyResources]map[uint32]uint32 // of the acknowledged writes, by id; none of events
	written  [busyResources]int64             // the revisions of the last ones

	eventLeases eventLeases
	run
}

// New connects the API servers. The caller must close the result.
func New(o Options) (*Cluster, error) {
	c := &Cluster{o: o}
	c.lastID.Store(uint32(o.Nodes + o.Pods))
	for r := range c.versions {
		c.versions[r] = make(map[uint32]uint32)
	}
	for i := range c.servers {
		c.servers[i] = &apiServer{cluster: c, number: i}
		if err := c.servers[i].clients.dial(o, i); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// Close ends the load, if it still runs, and closes all connections.
func (c *Cluster) Close() {
	if c.abort != nil {
		c.abort(errors.New("the load was closed"))
		c.requests.Wait()
	}
	for _, s := range c.servers {
		if s != nil {
			s.stopWatching()
			s.clients.close()
		}
	}
}

// Fill stores the nodes, their leases and the pods.
func (c *Cluster) Fill(ctx context.Context) error {
	for i := range uint32(c.o.Nodes) {
		c.nodes, c.leases = append(c.nodes, &object{resource: nodes, id: i}), append(c.leases, &object{resource: leases, id: i})
	}
	for i := range uint32(c.o.Pods) {
		c.idlePods = append(c.idlePods, &object{resource: pods, id: uint32(c.o.Nodes) + i})
	}
	return c.create(ctx, slices.Concat(c.nodes, c.leases, c.idlePods), clientv3.NoLease)
}

// create writes the first versions of many objects.
func (c *Cluster) create(ctx context.Context, objects []*object, lease clientv3.LeaseID) error {
	callers, ctx := errgroup.WithContext(ctx)
	callers.SetLimit(fillCallers)
	for batch := range slices.Chunk(objects, fillBatch) {
		callers.Go(func() error {
			var puts []clientv3.Op
			for _, o := range batch {
				value := o.resource.value(stamp{o.id, 1, time.Now()})
				puts = append(puts, clientv3.OpPut(o.key(), string(value), clientv3.WithLease(lease)))
			}
			response, err := send(ctx, c, func(ctx context.Context) (*clientv3.TxnResponse, error) {
				return c.servers[0].clients[pods].Txn(ctx).Then(puts...).Commit()
			})
			for i := 0; err == nil && i < len(batch); i++ {
				c.acknowledge(batch[i], 1, response.Header.Revision)
			}
			return err
		})
	}
	return callers.Wait()
}

// acknowledge records a write. The version of a deletion is 0.
func (c *Cluster) acknowledge(o *object, version uint32, revision int64) {
	o.version, o.revision = version, revision
	c.mu.Lock()
	defer c.mu.Unlock()
	c.written[o.resource] = max(c.written[o.resource], revision)
	if version == 0 || o.resource == events {
		delete(c.versions[o.resource], o.id)
	} else {
		c.versions[o.resource][o.id] = version
	}
}

func (c *Cluster) newObject(r resource) *object { return &object{resource: r, id: c.lastID.Add(1)} }

// Check compares every stored key and value with its last acknowledged write. It follows Stop.
func (c *Cluster) Check(ctx context.Context) error {
	for r := range busyResources {
		stored, _, err := c.list(ctx, c.servers[0].clients[r], r)
		if err := cmp.Or(err, c.compare(r, stored)); err != nil {
			return fmt.Errorf("the list of %s: %w", prefixes[r], err)
		}
	}
	return nil
}

// compare returns an error unless some versions are the acknowledged ones.
func (c *Cluster) compare(r resource, versions map[uint32]uint32) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, want := range c.versions[r] {
		if versions[id] != want {
			return fmt.Errorf("%s has version %d instead of %d", (&object{resource: r, id: id}).key(), versions[id], want)
		}
	}
	if len(versions) != len(c.versions[r]) {
		return fmt.Errorf("there are %d objects instead of %d", len(versions), len(c.versions[r]))
	}
	return nil
}
