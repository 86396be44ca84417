package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/flotillakv/flotilla/kv/client"
)

const withoutHistory = "without history"

const (
	deletedPerKey = 10   // in the aged state
	shortScanRows = 10   // that a short scan returns
	agedCallers   = 64   // of each load in the aged state
	historyBatch  = 1000 // keys in a transaction that creates history
)

// A state fills a keyspace of our own API. With aged, the same live keys get a history.
type state func(ctx context.Context, e experiment, c *client.Client, aged bool) error

// againstFresh gives the same load to two keyspaces of our cluster, of which the first is aged.
// Scenarios with the same name share these keyspaces.
func againstFresh(name string, fill state, run oneRun) runner {
	return func(ctx context.Context, e experiment) (row, error) {
		var both [2]target
		for i, keyspace := range []string{"aged-" + name, "fresh-" + name} {
			native, err := e.nativeApp(ctx, keyspace)
			if err != nil {
				return row{}, err
			}
			both[i] = target{experiment: e, side: native}
		}

		err := e.fillOnce(ctx, name, func() error {
			return forEach(len(both), 1, func(i int) error { return fill(ctx, e, both[i].nativeClient(), i == 0) })
		})
		if err != nil {
			return row{}, err
		}
		return e.alternate(ctx, both, withoutHistory, run)
	}
}

func (t target) nativeClient() *client.Client { return t.side.(transactions).client }

// writeInBatches calls write with the numbers below n, in large transactions.
func writeInBatches(ctx context.Context, c *client.Client, n int, write func(tx *client.Tx, i int) error) error {
	return forEach((n+historyBatch-1)/historyBatch, 4, func(batch int) error {
		return c.Update(ctx, func(tx *client.Tx) error {
			for i := batch * historyBatch; i < min(n, (batch+1)*historyBatch); i++ {
				if err := write(tx, i); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// putAndDelete leaves n deleted keys.
func putAndDelete(ctx context.Context, c *client.Client, n int, keyOf func(int) []byte, valueSize int) error {
	err := writeInBatches(ctx, c, n, func(tx *client.Tx, i int) error {
		return tx.Put(keyOf(i), noise()[rand.N(15*maxValueSize):][:valueSize])
	})
	if err != nil {
		return err
	}
	return writeInBatches(ctx, c, n, func(tx *client.Tx, i int) error { return tx.Delete(keyOf(i)) })
}

// drainedQueue has one item, which follows those that have passed.
func drainedQueue(ctx context.Context, e experiment, c *client.Client, aged bool) error {
	const item = "item"
	if aged {
		if err := putAndDelete(ctx, c, e.queueItems, key, len(item)); err != nil {
			return err
		}
	}
	return c.Update(ctx, func(tx *client.Tx) error { return tx.Put(key(e.queueItems), []byte(item)) })
}

func findQueueHead(ctx context.Context, t target) (result, error) {
	return t.repeat(ctx, 4, func() error { return expectKeys(ctx, t.nativeClient(), key(0), t.queueItems, 1) })
}

// churnedKeys has many versions of each live key, and deleted keys between any two of them.
func churnedKeys(ctx context.Context, e experiment, c *client.Client, aged bool) error {
	versions := 1
	if aged {
		versions = e.versions
		deleted := func(i int) []byte { return fmt.Appendf(key(i/deletedPerKey), "/%d", i%deletedPerKey) }
		if err := putAndDelete(ctx, c, deletedPerKey*e.agedKeys, deleted, e.valueSize); err != nil {
			return err
		}
	}

	for version := range uint64(versions) {
		err := writeInBatches(ctx, c, e.agedKeys, func(tx *client.Tx, i int) error {
			return tx.Put(key(i), value(e.valueSize, i, version, rand.New(rand.NewPCG(version, uint64(i)))))
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// agedRequests is like requests, for churnedKeys.
func agedRequests(op string) runner {
	return againstFresh("keys", churnedKeys, func(ctx context.Context, t target) (result, error) {
		l := t.warmLoad(op, agedCallers)
		l.keys, l.warmUp = t.agedKeys, t.warmUp()/5 // no journal is folded
		return t.measureLoad(ctx, t.side, l)
	})
}

func shortScans(ctx context.Context, t target) (result, error) {
	return t.repeat(ctx, agedCallers, func() error {
		first := rand.N(t.agedKeys - shortScanRows + 1)
		return expectKeys(ctx, t.nativeClient(), key(first), first, shortScanRows)
	})
}

// expectKeys scans n keys, which must be those with the numbers from first on.
func expectKeys(ctx context.Context, c *client.Client, from []byte, first, n int) error {
	return c.View(ctx, func(tx *client.Tx) error {
		found := 0
		for pair, err := range tx.Range(ctx, client.Scan{From: from, Limit: n}) {
			if err != nil {
				return err
			}
			if want := key(first + found); !bytes.Equal(pair.Key, want) {
				return fmt.Errorf("a scan from %s finds %s instead of %s", from, pair.Key, want)
			}
			found++
		}

		if found != n {
			return fmt.Errorf("a scan from %s finds %d rows of %d", from, found, n)
		}
		return nil
	})
}
