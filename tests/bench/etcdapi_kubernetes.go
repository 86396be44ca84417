package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/tests/measure"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	eventMedian = "from a write to its event, median, ms"
	eventP99    = "from a write to its event, p99, ms"
	getMedian   = "a get, median, ms"
)

const (
	kubernetesRate  = 350  // requests a second
	kubernetesNodes = 1000 // each has one pod and one heartbeat
	quietPrefixes   = 65   // that each endpoint watches besides those two kinds

	podPrefix       = "/registry/pods/"
	heartbeatPrefix = "/registry/leases/"
)

// controlPlane sends the requests of three API servers of Kubernetes.
type controlPlane struct {
	client *clientv3.Client
	lease  clientv3.LeaseID // of Kubernetes's events
	nodes  []node

	writes, gets, events timings
	missing              atomic.Int64 // events that the watchers have yet to receive
	watchers             int64
}

// A node belongs to one worker, so its updates never conflict.
type node struct {
	rand           *rand.Rand
	pod, heartbeat object
}

type object struct {
	key      string
	size     int
	revision int64
}

// put returns the write of a new value, which tells the watchers when it was sent.
func (o *object) put(r *rand.Rand, options ...clientv3.OpOption) clientv3.Op {
	return clientv3.OpPut(o.key, string(value(o.size, 0, uint64(time.Now().UnixNano()), r)), options...)
}

// likeKubernetes returns the latencies of the writes in P50 and P99.
func likeKubernetes(ctx context.Context, t target) (r result, err error) {
	k := &controlPlane{client: t.client()}
	if err := k.findObjects(ctx); err != nil {
		return r, err
	}
	lease, err := k.client.Grant(ctx, 24*60*60) // it must not expire during another load
	if err != nil {
		return r, err
	}
	k.lease = lease.ID

	watchers, err := t.api.dialEach(ctx, len(t.api.endpoints))
	if err != nil {
		return r, err
	}
	var receiving sync.WaitGroup
	defer receiving.Wait()
	defer watchers.close()

	k.watchers = int64(len(watchers))
	if err := measure.Each(watchers, func(c *clientv3.Client) error { return k.watch(ctx, c, &receiving) }); err != nil {
		return r, err
	}

	if _, err := k.run(ctx, t.warmUp()); err != nil {
		return r, err
	}
	k.takeTimings(&result{})

	r, err = t.measure(ctx, func() (int64, error) { return k.run(ctx, 2*t.duration) })
	k.takeTimings(&r)
	return r, err
}

func (k *controlPlane) takeTimings(r *result) {
	r.P50, r.P99 = k.writes.take()
	get, _ := k.gets.take()
	median, p99 := k.events.take()
	r.special = map[string]float64{eventMedian: inMillis(median), eventP99: inMillis(p99), getMedian: inMillis(get)}
}

// findObjects reads the revisions that an earlier run has left, and creates the missing objects.
func (k *controlPlane) findObjects(ctx context.Context) error {
	revisions := map[string]int64{}
	for _, prefix := range []string{podPrefix, heartbeatPrefix} {
		list, err := k.client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		if err != nil {
			return err
		}
		for _, kv := range list.Kvs {
			revisions[string(kv.Key)] = kv.ModRevision
		}
	}
	found := func(prefix string, i, size int) object {
		name := fmt.Sprint(prefix, i)
		return object{name, size, revisions[name]}
	}

	k.nodes = make([]node, kubernetesNodes)
	return forEach(len(k.nodes), 64, func(i int) error {
		n := &k.nodes[i]
		n.rand = rand.New(rand.NewPCG(rand.Uint64(), 0))
		n.pod, n.heartbeat = found(podPrefix, i, (2+i%7)<<10), found(heartbeatPrefix, i, 500)
		if n.pod.revision > 0 {
			return nil
		}

		created, err := k.client.Txn(ctx).Then(n.pod.put(n.rand), n.heartbeat.put(n.rand)).Commit()
		if err == nil {
			n.pod.revision, n.heartbeat.revision = created.Header.Revision, created.Header.Revision
		}
		return err
	})
}

// watch opens the watches of one API server. They end with its client.
func (k *controlPlane) watch(ctx context.Context, c *clientv3.Client, receiving *sync.WaitGroup) error {
	prefixes := []string{podPrefix, heartbeatPrefix}
	for i := range quietPrefixes {
		prefixes = append(prefixes, fmt.Sprintf("/registry/quiet-%d/", i))
	}

	for _, prefix := range prefixes {
		responses, err := openWatch(clientv3.WithRequireLeader(ctx), c, prefix, clientv3.WithPrefix(), clientv3.WithPrevKV())
		if err != nil {
			return err
		}
		receiving.Go(func() {
			for response := range responses {
				for _, e := range response.Events {
					k.events.addSince(time.Unix(0, int64(binary.BigEndian.Uint64(e.Kv.Value[8:]))))
					k.missing.Add(-1)
				}
			}
		})
	}
	return nil
}

// run returns when all events have arrived, so that the slowest ones count too.
func (k *controlPlane) run(ctx context.Context, d time.Duration) (requests int64, _ error) {
	order := rand.Perm(len(k.nodes))
	var turn atomic.Int64
	load := measure.Load{Workers: len(k.nodes), Duration: d, Rate: kubernetesRate}
	sent, err := load.Run(func(worker int, _ time.Time) error {
		// Evenly spaced requests would rarely meet each other, unlike those of independent nodes.
		time.Sleep(rand.N(50 * time.Millisecond))
		return k.request(ctx, &k.nodes[order[worker]], turn.Add(1))
	})
	if err != nil {
		return 0, err
	}

	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return int64(sent.Requests), process.Poll(ctx, 5*time.Millisecond, func() error {
		if n := k.missing.Load(); n != 0 {
			return fmt.Errorf("the watchers' events differ from the updates by %d", -n)
		}
		return nil
	})
}

func (k *controlPlane) request(ctx context.Context, n *node, turn int64) (err error) {
	begin, kind := time.Now(), &k.writes
	switch turn % 7 {
	case 0, 3:
		err = k.update(ctx, &n.pod, n.rand)
	case 1, 4:
		err = k.update(ctx, &n.heartbeat, n.rand)
	case 2, 5:
		kind = &k.gets
		_, err = k.client.Get(ctx, n.pod.key)
	default:
		event := object{key: fmt.Sprint("/registry/events/", n.rand.Uint64()), size: 700}
		_, err = k.client.Do(ctx, event.put(n.rand, clientv3.WithLease(k.lease)))
	}

	kind.addSince(begin)
	return err
}

func (k *controlPlane) update(ctx context.Context, o *object, r *rand.Rand) error {
	k.missing.Add(k.watchers)
	return updateObject(ctx, k.client, o.put(r), &o.revision)
}

// updateObject carries out a put whose key must have a revision, and then sets the new revision.
func updateObject(ctx context.Context, c *clientv3.Client, put clientv3.Op, revision *int64) error {
	name := string(put.KeyBytes())
	unchanged := clientv3.Compare(clientv3.ModRevision(name), "=", *revision)
	response, err := c.Txn(ctx).If(unchanged).Then(put).Else(clientv3.OpGet(name)).Commit()
	if err != nil {
		return err
	}
	if !response.Succeeded {
		return fmt.Errorf("%s does not have the revision of its last update", name)
	}

	*revision = response.Header.Revision
	return nil
}
