package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

// maxKeysPerTxn limits --keys-per-txn.
const maxKeysPerTxn = 100_000

func txnCommand(con *command.Console) *cobra.Command {
	o := &options{}
	c := &cobra.Command{
		Use:   "txn",
		Short: "Benchmark transactions",
		Long: `Measure the throughput, latency and conflicts of transactions.

Each transaction chooses its keys at random, so a lower --keys causes more conflicts. After a
conflict the transaction is retried, and its latency includes all attempts. The keys stay in the
cluster after the run.

With --pessimistic, an update locks its keys together, and waits for them instead of being retried.`,
		Example: `  flotilla bench txn --verify
  flotilla bench txn --keys 10 --inflight 8
  flotilla bench txn --keys 1 --keys-per-txn 1 --pessimistic
  flotilla bench txn --op get --keys-per-txn 1 --latest
  flotilla bench txn --op put --keys-per-txn 100 -o json`,
	}
	c.Flags().StringVar(&o.op, "op", "update", "operation: update (read each key and add 1 to it), put or get")
	c.Flags().IntVar(&o.keysPerTxn, "keys-per-txn", 2, "number of keys in a transaction")
	c.Flags().BoolVar(&o.pessimistic, "pessimistic", false, "use pessimistic transactions")
	c.Flags().BoolVar(&o.latest, "latest", false, "get one key without a timestamp")
	return newCommand(con, c, o, o.checkTxn, func(r *run) workload { return &txnLoad{run: r} })
}

func (o *options) checkTxn() error {
	const maxInFlight = 1 << 30 // bytes
	switch {
	case o.op != "update" && o.op != "put" && o.op != "get":
		return fmt.Errorf("--op %q is not update, put or get", o.op)
	case o.keysPerTxn < 1 || o.keysPerTxn > maxKeysPerTxn:
		return fmt.Errorf("--keys-per-txn %d is not between 1 and %d", o.keysPerTxn, maxKeysPerTxn)
	case o.keys < o.keysPerTxn || o.keys > maxKeys:
		return fmt.Errorf("--keys %d is not between --keys-per-txn and %d", o.keys, maxKeys)
	case int64(o.inflight)*int64(o.keysPerTxn)*int64(len(o.prefix)+o.valueSize) > maxInFlight:
		return errors.New("--inflight transactions of --keys-per-txn values of --value-size bytes exceed 1 GiB")
	case o.pessimistic && o.op == "get":
		return errors.New("--pessimistic needs --op update or put: a get takes no locks")
	case o.latest && (o.op != "get" || o.keysPerTxn != 1):
		return errors.New("--latest needs --op get --keys-per-txn 1: only a get of one key needs no timestamp")
	case o.verify && o.op != "update":
		return errors.New("--verify needs --op update: it compares the keys' sum with the number of commits")
	}
	return nil
}

// txnLoad runs transactions on keys that all workers share. A value begins with a counter.
type txnLoad struct {
	*run
	sumBefore uint64 // of all counters
	conflicts atomic.Int64
}

func (r *txnLoad) prepare(ctx context.Context) (err error) {
	if _, err := r.read(ctx, [][]byte{r.key(0)}); err != nil {
		return err
	}
	if r.op != "put" && r.fill {
		err := r.inBatches(func(keys [][]byte) error {
			return r.client.UpdateWith(ctx, client.TxOptions{WriteOnly: true}, func(tx *client.Tx) error {
				return r.increment(tx, keys, make([][]byte, len(keys)))
			})
		})
		if err != nil {
			return fmt.Errorf("fill: %w", err)
		}
	}
	if r.verify {
		r.sumBefore, err = r.sum(ctx)
	}
	return err
}

func (r *txnLoad) operate(ctx context.Context, _ int, rnd *rand.Rand) error {
	keys := r.choose(rnd)
	if r.latest {
		_, _, err := r.client.Txn().GetLatest(ctx, keys[0])
		return err
	}
	if r.op == "get" {
		_, err := r.read(ctx, keys)
		return err
	}

	again := false
	mode := client.TxOptions{Pessimistic: r.pessimistic, WriteOnly: r.op == "put"}
	return r.client.UpdateWith(ctx, mode, func(tx *client.Tx) (err error) {
		if again {
			r.conflicts.Add(1)
		}
		again = true
		values := make([][]byte, len(keys))
		if r.op == "update" {
			if values, err = r.readForUpdate(ctx, tx, keys); err != nil {
				return err
			}
		}
		return r.increment(tx, keys, values)
	})
}

func (r *txnLoad) readForUpdate(ctx context.Context, tx *client.Tx, keys [][]byte) ([][]byte, error) {
	if r.pessimistic {
		return tx.BatchGetForUpdate(ctx, keys)
	}
	return tx.BatchGet(ctx, keys)
}

// finish checks that each commit added 1 to each of its keys, and that nothing else did.
func (r *txnLoad) finish(ctx context.Context, result *report) error {
	result.KeysPerTxn, result.Conflicts = r.keysPerTxn, new(r.conflicts.Load())
	if !r.verify {
		return nil
	}
	sum, err := r.sum(ctx)
	if err != nil {
		return fmt.Errorf("read back: %w", err)
	}
	added, each := int64(sum-r.sumBefore), int64(r.keysPerTxn)
	if added%each != 0 || added < result.Ops*each || added > (result.Ops+result.Unknown)*each {
		return fmt.Errorf("the keys' sum grew by %d, but %d transactions committed, %d may have, and each adds %d", added, result.Ops, result.Unknown, each)
	}
	result.Verified = &r.keys
	return nil
}

// choose returns distinct random keys, by Floyd's sampling algorithm.
func (r *txnLoad) choose(rnd *rand.Rand) [][]byte {
	keys, taken := make([][]byte, 0, r.keysPerTxn), map[int]bool{}
	for last := r.keys - r.keysPerTxn; last < r.keys; last++ {
		i := rnd.IntN(last + 1)
		if taken[i] {
			i = last
		}
		keys, taken[i] = append(keys, r.key(i)), true
	}
	return keys
}

func (r *txnLoad) increment(tx *client.Tx, keys, values [][]byte) error {
	for i, key := range keys {
		if err := tx.Put(key, r.value(counterOf(values[i])+1)); err != nil {
			return err
		}
	}
	return nil
}

func counterOf(value []byte) uint64 {
	if len(value) < 8 {
		return 0
	}
	return binary.LittleEndian.Uint64(value)
}

func (r *txnLoad) read(ctx context.Context, keys [][]byte) (values [][]byte, err error) {
	err = r.client.View(ctx, func(tx *client.Tx) (err error) {
		values, err = tx.BatchGet(ctx, keys)
		return err
	})
	return values, err
}

func (r *txnLoad) sum(ctx context.Context) (sum uint64, err error) {
	err = r.inBatches(func(keys [][]byte) error {
		values, err := r.read(ctx, keys)
		for _, v := range values {
			sum += counterOf(v)
		}
		return err
	})
	return sum, err
}

// inBatches calls do with all keys, up to 1,000 keys or 4 MiB of values at a time.
func (r *txnLoad) inBatches(do func(keys [][]byte) error) error {
	batch := min(1000, 4<<20/r.valueSize)
	for from := 0; from < r.keys; from += batch {
		var keys [][]byte
		for i := from; i < min(from+batch, r.keys); i++ {
			keys = append(keys, r.key(i))
		}
		if err := do(keys); err != nil {
			return err
		}
	}
	return nil
}

func printTxnReport(con *command.Console, r *report) {
	unit := "commits"
	if r.Op == "get" {
		unit = "transactions"
	}
	con.Printf("%s: %d in flight, %d of %d keys each, %d bytes, %.1f s\n", r.Op, r.Inflight, r.KeysPerTxn, r.Keys, r.ValueSize, r.Seconds)
	con.Printf("%.0f %s/s   %s\n", r.OpsPerSec, unit, r.latencies())
	con.Printf("%d %s, %d conflicts, %d failed, %d of them with an unknown outcome\n", r.Ops, unit, *r.Conflicts, r.Errors, r.Unknown)
	if r.Verified != nil {
		con.Printf("the sum of %d keys matches the number of commits\n", *r.Verified)
	}
}
