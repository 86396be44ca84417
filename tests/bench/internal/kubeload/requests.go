package kubeload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/env"
)

const (
	listPage     = 10_000
	requestLimit = time.Minute
	retryPause   = 100 * time.Millisecond
)

// send repeats a request until it succeeds, or Options.Patience has passed.
func send[R any](ctx context.Context, c *Cluster, request func(context.Context) (R, error)) (R, error) {
	for begin := time.Now(); ; c.repeated.Add(1) {
		attempt, cancel := context.WithTimeout(ctx, requestLimit)
		response, err := request(attempt)
		cancel()
		if err == nil || time.Since(begin) >= c.o.Patience || env.Real().Sleep(ctx, retryPause) != nil {
			return response, err
		}
	}
}

// anyClient returns the client of a random API server, as a load balancer would choose it.
func (c *Cluster) anyClient(r resource) *clientv3.Client {
	return c.servers[rand.N(Servers)].clients[r]
}

// put writes the next version of an object.
func (c *Cluster) put(o *object, due time.Time, options ...clientv3.OpOption) error {
	value := o.resource.value(stamp{o.id, o.version + 1, due})
	return c.write(o, o.version+1, due, clientv3.OpPut(o.key(), string(value), options...))
}

func (c *Cluster) remove(o *object, due time.Time) error {
	return c.write(o, 0, due, clientv3.OpDelete(o.key()))
}

// write carries out an operation that gives an object a version, if nobody else has changed the object.
func (c *Cluster) write(o *object, version uint32, due time.Time, op clientv3.Op) error {
	key, attempts := string(op.KeyBytes()), 0
	unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", o.revision)
	response, err := send(c.ctx, c, func(ctx context.Context) (*clientv3.TxnResponse, error) {
		attempts++
		return c.anyClient(o.resource).Txn(ctx).If(unchanged).Then(op).Else(clientv3.OpGet(key)).Commit()
	})
	if err != nil {
		return err
	}
	c.writes.add(due, c.o.Limit)

	revision := response.Header.Revision
	if !response.Succeeded {
		// Only an earlier attempt of this write may have changed the key.
		var found stamp
		revision = 0
		for _, kv := range response.Responses[0].GetResponseRange().Kvs {
			found, err = o.resource.check(kv.Key, kv.Value)
			revision = kv.ModRevision
		}
		if err != nil || attempts == 1 || found.version != version {
			return fmt.Errorf("%s does not have its last acknowledged write", key)
		}
	}
	c.acknowledge(o, version, revision)
	return nil
}

func (c *Cluster) get(o *object, due time.Time) error {
	response, err := send(c.ctx, c, func(ctx context.Context) (*clientv3.GetResponse, error) {
		return c.anyClient(o.resource).Get(ctx, o.key())
	})
	if err != nil {
		return err
	}
	c.gets.add(due, c.o.Limit)
	if len(response.Kvs) != 1 || response.Kvs[0].ModRevision != o.revision {
		return fmt.Errorf("a get of %s does not return its last acknowledged write", o.key())
	}
	_, err = o.resource.check(response.Kvs[0].Key, response.Kvs[0].Value)
	return err
}

func (c *Cluster) count(ctx context.Context, from *clientv3.Client, prefix string) (int64, error) {
	response, err := send(ctx, c, func(ctx context.Context) (*clientv3.GetResponse, error) {
		return from.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	})
	if err != nil {
		return 0, err
	}
	return response.Count, nil
}

// list checks the objects of a resource at one revision, and returns their versions. Those of events
// are left out, because nobody knows the moment at which an event expires.
func (c *Cluster) list(ctx context.Context, from *clientv3.Client, r resource) (versions map[uint32]uint32, revision int64, _ error) {
	versions = make(map[uint32]uint32)
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefixes[r]))
	for next := prefixes[r]; ; {
		page, err := send(ctx, c, func(ctx context.Context) (*clientv3.GetResponse, error) {
			return from.Get(ctx, next, end, clientv3.WithLimit(listPage), clientv3.WithRev(revision))
		})
		if err != nil {
			return nil, 0, err
		}
		if revision == 0 {
			revision = page.Header.Revision
		}
		for _, kv := range page.Kvs {
			s, err := r.check(kv.Key, kv.Value)
			if err != nil {
				return nil, 0, err
			}
			if r != events {
				versions[s.id] = s.version
			}
		}
		if !page.More {
			return versions, revision, nil
		}
		next = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	}
}

// Compact compacts all revisions but those of the last seconds.
func (c *Cluster) Compact() error {
	client := c.servers[0].clients[leases]
	present, err := c.revision(c.ctx, client)
	if err != nil {
		return err
	}
	if err := env.Real().Sleep(c.ctx, warmUp/2); err != nil {
		return context.Cause(c.ctx)
	}
	_, err = client.Compact(c.ctx, present)
	return err
}

// revision makes the small read with which an API server begins a consistent list.
func (c *Cluster) revision(ctx context.Context, from *clientv3.Client) (int64, error) {
	response, err := send(ctx, c, func(ctx context.Context) (*clientv3.GetResponse, error) {
		return from.Get(ctx, prefixes[pods], clientv3.WithLimit(1))
	})
	if err != nil {
		return 0, err
	}
	return response.Header.Revision, nil
}
