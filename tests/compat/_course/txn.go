package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/txnkv"
)

// counters lie at both ends of the key space, and so in different regions.
var counters = [][]byte{[]byte("a/client-go"), []byte("z/client-go")}

// txnRounds lets two transactions at once add 1 to both counters.
func txnRounds(scheduler string) (round, error) {
	c, err := txnkv.NewClient([]string{scheduler})
	committed, unknown := 0, 0
	return func(ctx context.Context, _ int) error {
		before, results := committed, make(chan error)
		for range 2 {
			go func() { results <- increment(ctx, c) }()
		}
		errs := []error{<-results, <-results}
		for _, err := range errs {
			if err == nil {
				committed++
			} else if !tikverr.IsErrWriteConflict(err) {
				unknown++
			}
		}
		if committed == before {
			return errors.Join(errs...)
		}
		tx, count, err := begin(ctx, c)
		if err != nil {
			return err
		}
		if count < committed || count > committed+unknown {
			fatalf("a transaction must take effect if and only if it commits: the counters hold %d after %d commits and %d unknown outcomes", count, committed, unknown)
		}
		return tx.Rollback()
	}, err
}

func increment(ctx context.Context, c *txnkv.Client) error {
	tx, count, err := begin(ctx, c)
	if err != nil {
		return err
	}
	for _, key := range counters {
		if err := tx.Set(key, fmt.Append(nil, count+1)); err != nil {
			return err
		}
	}
	return tx.Commit(ctx)
}

// begin starts a transaction and reads the counters.
func begin(ctx context.Context, c *txnkv.Client) (tx *txnkv.KVTxn, count int, err error) {
	if tx, err = c.Begin(); err != nil {
		return nil, 0, err
	}
	values, err := tx.BatchGet(ctx, counters)
	if err != nil {
		return nil, 0, err
	}
	first, second := string(values[string(counters[0])]), string(values[string(counters[1])])
	if first != second {
		fatalf("a snapshot must show each transaction wholly or not at all: the counters hold %q and %q", first, second)
	}
	count, _ = strconv.Atoi(first) // they have no value at first
	return tx, count, nil
}
