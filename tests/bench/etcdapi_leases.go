package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/tests/measure"
)

const lostLeases = "leases lost"

const (
	leaseSeconds = 10
	leaseClients = 30
	leaseCallers = 256 // that grant and revoke
	lockHolders  = 64

	// renewalCycle is the time in which etcd's client renews every lease: a third of the lease's time,
	// rounded up to the client's tick of half a second.
	renewalCycle = 3500 * time.Millisecond
)

// renewLeases keeps leases alive. With the default duration, a run outlasts a lease.
func renewLeases(ctx context.Context, t target) (r result, err error) {
	clients, err := t.api.dialEach(ctx, leaseClients)
	if err != nil {
		return r, err
	}
	var receiving sync.WaitGroup
	defer receiving.Wait()
	defer clients.close()

	// All grants come first, because etcd falls behind with renewals during a flood of writes.
	ids, err := t.grantLeases(ctx, leaseSeconds)
	if err != nil {
		return r, err
	}

	var renewals atomic.Int64
	begin, ended := time.Now(), make([]atomic.Bool, len(ids))
	for i, id := range ids {
		// Spreading the first renewals over a cycle spreads all later ones too.
		time.Sleep(time.Until(begin.Add(renewalCycle * time.Duration(i) / time.Duration(len(ids)))))
		responses, err := clients[i%len(clients)].KeepAlive(ctx, id)
		if err != nil {
			return r, err
		}

		receiving.Go(func() {
			for range responses {
				renewals.Add(1)
			}
			ended[i].Store(true)
		})
	}

	r, err = t.measure(ctx, func() (int64, error) {
		renewals.Store(0)
		err := env.Real().Sleep(ctx, max(renewalCycle, 7*t.duration))
		return renewals.Load(), err
	})
	if err != nil {
		return r, err
	}

	// The losses are counted first, because the revocations would delay the remaining renewals.
	lost, err := countLost(ctx, t.client(), ids, ended)
	if err != nil {
		return r, err
	}
	r.special = map[string]float64{lostLeases: float64(lost)}

	// Leases that are left would expire in the next run.
	clients.close()
	return r, forEach(len(ids), leaseCallers, func(i int) error {
		_, err := t.client().Revoke(ctx, ids[i])
		if errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return nil
		}
		return err
	})
}

// countLost counts the leases whose renewals have ended, or which the server no longer has.
func countLost(ctx context.Context, c *clientv3.Client, ids []clientv3.LeaseID, ended []atomic.Bool) (lost int, _ error) {
	list, err := c.Leases(ctx)
	if err != nil {
		return 0, err
	}
	exists := map[clientv3.LeaseID]bool{}
	for _, lease := range list.Leases {
		exists[lease.ID] = true
	}

	for i, id := range ids {
		if ended[i].Load() || !exists[id] {
			lost++
		}
	}
	return lost, nil
}

func (t target) grantLeases(ctx context.Context, seconds int64) ([]clientv3.LeaseID, error) {
	ids := make([]clientv3.LeaseID, t.leases)
	return ids, forEach(len(ids), leaseCallers, func(i int) error {
		lease, err := t.client().Grant(ctx, seconds)
		if err == nil {
			ids[i] = lease.ID
		}
		return err
	})
}

// revokeLeases revokes leases that have no keys.
func revokeLeases(ctx context.Context, t target) (r result, err error) {
	ids, err := t.grantLeases(ctx, 3600)
	if err != nil {
		return r, err
	}

	// Leases are usually old enough to have been folded into rows.
	if err := env.Real().Sleep(ctx, 2*t.warmUp()); err != nil {
		return r, err
	}

	var times timings
	r, err = t.measure(ctx, func() (int64, error) {
		return int64(len(ids)), forEach(len(ids), leaseCallers, func(i int) error {
			defer times.addSince(time.Now())
			_, err := t.client().Revoke(ctx, ids[i])
			return err
		})
	})
	r.P50, r.P99 = times.take()
	return r, err
}

// takeLocks lets each session lock and unlock a mutex that no other session wants.
func takeLocks(ctx context.Context, t target) (r result, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	sessions := make([]*concurrency.Session, lockHolders)
	err = forEach(lockHolders, lockHolders, func(i int) (err error) {
		sessions[i], err = concurrency.NewSession(t.client(), concurrency.WithContext(ctx))
		return err
	})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, measure.Each(sessions, (*concurrency.Session).Close)) }()

	return t.repeatAfter(ctx, t.warmUp(), lockHolders, func(i int) error {
		mutex := concurrency.NewMutex(sessions[i], fmt.Sprint("/mutex/", i))
		if err := mutex.Lock(ctx); err != nil {
			return err
		}
		return mutex.Unlock(ctx)
	})
}
