//go:build unix

package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// takeoverLimit is the time in which a role must get a holder. It allows for a busy machine.
const takeoverLimit = 30 * time.Second

// termRow names the sequencer.
var termRow = []byte{1, 1}

// sequencer returns the address of the keyspace's sequencer. It reads the rows, because the metrics
// are up to a second old, and the role moves under load.
func (k *Keyspace) sequencer(ctx context.Context) (string, error) {
	var term []byte
	err := k.Rows.View(ctx, func(tx *client.Tx) (err error) {
		term, err = readTerm(ctx, tx)
		return err
	})
	if err != nil {
		return "", err
	}

	_, address, err := DecodeValue(term, 5)
	return string(address), err
}

// readTerm returns the last value of termRow in the journal, or else the folded one.
func readTerm(ctx context.Context, tx *client.Tx) ([]byte, error) {
	term, _, err := tx.Get(ctx, termRow)
	if err != nil {
		return nil, err
	}

	var parts [][]byte
	for row, err := range tx.Range(ctx, client.Prefix([]byte{JournalPrefix})) {
		if err != nil {
			return nil, err
		}
		count, part, err := DecodeValue(row.Value, 1)
		if err != nil {
			return nil, err
		}
		parts = append(parts, part)
		if len(parts) < int(count[0]) {
			continue
		}

		_, changes, err := DecodeEntry(slices.Concat(parts...))
		if err != nil {
			return nil, err
		}
		for _, c := range changes {
			if slices.Equal(c.Row, termRow) {
				term = c.Value
			}
		}
		parts = nil
	}
	return term, nil
}

// awaitTakeover waits until the sequencer has been replaced, and the serving gateways accept writes.
func (k *Keyspace) awaitTakeover(ctx context.Context, a Action, o Outage) error {
	ctx, cancel := context.WithTimeout(ctx, takeoverLimit)
	defer cancel()

	began, old := time.Now(), k.Cluster.Gateways[o.Hit[0]]
	written := make(chan error, len(o.Serving))
	for _, i := range o.Serving {
		go func() { written <- k.awaitWrite(ctx, k.Endpoints[i]) }()
	}

	err := process.Poll(ctx, 100*time.Millisecond, func() error {
		present, err := k.find(ctx, Sequencer)
		if err == nil && present[0] == old.Role {
			return fmt.Errorf("%s is still the sequencer", old.Name)
		}
		return err
	})
	for range o.Serving {
		err = errors.Join(err, <-written)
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
