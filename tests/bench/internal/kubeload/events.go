package kubeload

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// expiryAllowance is how long the events of an expired lease may remain, before they count as a backlog.
// A new leader may give a lease its full time again.
const expiryAllowance = eventLife

// eventLeases has the leases of Kubernetes's events, the newest last.
type eventLeases struct {
	mu  sync.Mutex
	all []eventLease
}

type eventLease struct {
	id            clientv3.LeaseID
	granted, ends time.Time
	events        int
}

// grant adds a lease. REQUIRES: c.eventLeases.mu.
func (c *Cluster) grant(ctx context.Context, ttl time.Duration) (*eventLease, error) {
	granted, err := send(ctx, c, func(ctx context.Context) (*clientv3.LeaseGrantResponse, error) {
		return c.servers[0].clients[events].Grant(ctx, int64(ttl.Seconds())+1)
	})
	if err != nil {
		return nil, err
	}
	now, l := time.Now(), &c.eventLeases
	l.all = append(l.all, eventLease{id: granted.ID, granted: now, ends: now.Add(time.Duration(granted.TTL) * time.Second)})
	return &l.all[len(l.all)-1], nil
}

// fillEvents stores the events of the last eventLife, so that some expire from the start.
func (c *Cluster) fillEvents(ctx context.Context) error {
	c.eventLeases.mu.Lock()
	defer c.eventLeases.mu.Unlock()
	rate := c.podRate() * eventsPerPod
	perLease := max(min(eventsPerLease, int(rate*leaseReuse.Seconds())), 1)
	step := time.Duration(float64(perLease) / rate * float64(time.Second))
	for left := eventLife; left >= warmUp; left -= step {
		l, err := c.grant(ctx, left)
		if err != nil {
			return err
		}
		l.events, l.granted = perLease, time.Time{} // no later event shares it

		var objects []*object
		for range perLease {
			objects = append(objects, c.newObject(events))
		}
		if err := c.create(ctx, objects, l.id); err != nil {
			return err
		}
	}
	return nil
}

// leaseForEvent makes other events wait for a grant, as an API server does.
func (c *Cluster) leaseForEvent(ctx context.Context) (_ clientv3.LeaseID, err error) {
	c.eventLeases.mu.Lock()
	defer c.eventLeases.mu.Unlock()
	l := &c.eventLeases.all[len(c.eventLeases.all)-1]
	if l.events >= eventsPerLease || time.Since(l.granted) > leaseReuse {
		if l, err = c.grant(ctx, eventLife); err != nil {
			return 0, err
		}
	}
	l.events++
	return l.id, nil
}

// checkExpiry returns an error if more events are stored than the recent leases can have.
func (c *Cluster) checkExpiry(ctx context.Context) error {
	c.eventLeases.mu.Lock()
	defer c.eventLeases.mu.Unlock()
	most := 0
	for _, l := range c.eventLeases.all {
		if time.Since(l.ends) < expiryAllowance+c.o.Patience {
			most += l.events
		}
	}
	stored, err := c.count(ctx, c.servers[0].clients[events], prefixes[events])
	if err == nil && stored > int64(most) {
		return fmt.Errorf("%w: %d events have outlived their leases", ErrBacklog, stored-int64(most))
	}
	return err
}

// RevokeEvents deletes the events after Stop, so that their expiry does not disturb a later load.
func (c *Cluster) RevokeEvents(ctx context.Context) error {
	c.eventLeases.mu.Lock()
	defer c.eventLeases.mu.Unlock()
	for _, l := range c.eventLeases.all {
		if _, err := c.servers[0].clients[events].Revoke(ctx, l.id); err != nil && !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return err
		}
	}
	return nil
}
