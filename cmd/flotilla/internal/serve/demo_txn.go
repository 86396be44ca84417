package serve

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// showTransactions moves money between two accounts that are in different regions.
func showTransactions(ctx context.Context, con *command.Console, cluster *embedded.Cluster) error {
	c, err := cluster.Client(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	ada, bob, border := []byte("account/ada"), []byte("account/bob"), []byte("account/b")
	if err := splitAt(ctx, cluster, mvcc.EncodeKey(border)); err != nil {
		return err
	}
	con.Printf("the first region is split at %s: %s and %s are in different regions\n", border, ada, bob)

	err = c.Update(ctx, func(tx *client.Tx) error {
		return errors.Join(tx.Put(ada, []byte("100")), tx.Put(bob, []byte("20")))
	})
	if err != nil {
		return err
	}
	con.Printf("transaction over both regions committed after %s: %s=100 %s=20\n", sinceStart(), ada, bob)

	const amount = 30
	err = c.Update(ctx, func(tx *client.Tx) error {
		return errors.Join(add(ctx, tx, ada, -amount), add(ctx, tx, bob, amount))
	})
	if err != nil {
		return err
	}
	con.Printf("transaction moved %d from %s to %s\n", amount, ada, bob)

	return c.View(ctx, func(tx *client.Tx) error {
		held, err := tx.BatchGet(ctx, [][]byte{ada, bob})
		if err == nil {
			con.Printf("both read at one time: %s=%s %s=%s\n", ada, held[0], bob, held[1])
		}
		return err
	})
}

// add adds amount to the number that a key holds.
func add(ctx context.Context, tx *client.Tx, key []byte, amount int) error {
	held, _, err := tx.Get(ctx, key)
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(string(held))
	if err != nil {
		return err
	}
	return tx.Put(key, strconv.AppendInt(nil, int64(n+amount), 10))
}

// splitAt splits the region that holds an encoded key at this key.
func splitAt(ctx context.Context, cluster *embedded.Cluster, key []byte) (err error) {
	for {
		for _, s := range cluster.Stores() { // only the leader's store accepts the split
			whole := s.Store().RegionFor(key)
			if whole == nil {
				continue
			}
			ref := region.Ref{Region: whole.Id, Epoch: region.EpochOf(whole)}
			if _, err = s.Store().Split(ctx, ref, [][]byte{key}); err == nil {
				return nil
			}
		}
		if end := env.Real().Sleep(ctx, 2*time.Millisecond); end != nil {
			return fmt.Errorf("cannot split the first region: %w: %w", end, err)
		}
	}
}
