//go:build unix

package faults

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/tests/process"
)

// takeoverLimit is the time in which a role must get a holder. It allows for a busy machine.
const takeoverLimit = 30 * time.Second

// awaitTakeover waits until another store leads the journal, and the serving gateways accept writes.
func (k *Keyspace) awaitTakeover(ctx context.Context, a Action, old *process.Role, serving []int) error {
	ctx, cancel := context.WithTimeout(ctx, takeoverLimit)
	defer cancel()

	began := time.Now()
	err := process.Poll(ctx, 100*time.Millisecond, func() error {
		present, err := k.find(ctx, Sequencer)
		if err == nil && present[0] == old {
			return fmt.Errorf("%s is still the sequencer", old.Name)
		}
		return err
	})
	for _, i := range serving {
		err = errors.Join(err, k.awaitWrite(ctx, k.Endpoints[i]))
	}

	if err == nil {
		took := time.Since(began).Seconds()
		k.Cluster.t.Logf("the sequencer %s was %s; the takeover and the next writes took %.1f s", old.Name, a, took)
	}
	return err
}

// awaitWrite waits until an endpoint responds to a write. The write changes nothing that a test
// could see: it revokes a lease that does not exist.
func (k *Keyspace) awaitWrite(ctx context.Context, endpoint string) error {
	const unusedLease = 404

	c, err := k.dial(endpoint)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // no call is in progress

	return process.Poll(ctx, 20*time.Millisecond, func() error {
		if _, err := c.Revoke(ctx, unusedLease); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return fmt.Errorf("%s: revoke a lease that does not exist: %v", endpoint, err)
		}
		return nil
	})
}
