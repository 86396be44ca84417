//go:build linux

package standby

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/lock"
)

// goBankVariable makes the test's binary run the bank in Go instead of the tests.
const goBankVariable = "FLOTILLA_TEST_GO_BANK"

// The programs in the folder banks have the same values.
const (
	transferPause = 200 * time.Millisecond

	// A planned switch is too short for a holder to give up, so only the switch itself can end its lock.
	bankLockTTL = time.Minute
)

// runGoBank uses the folder in FLOTILLA_CLIENT_DIR. It returns only after an error.
func runGoBank(ctx context.Context) error {
	c, err := client.DialDir(ctx, os.Getenv("FLOTILLA_CLIENT_DIR"), client.Options{})
	if err != nil {
		return err
	}

	failure := make(chan error)
	for _, task := range []func(context.Context, *client.Client) error{transferForever, watchLedger, holdLocks} {
		go func() { failure <- task(ctx, c) }()
	}
	return <-failure
}

func (r report) print() {
	r.At = time.Now().UnixMilli()
	_ = json.NewEncoder(os.Stdout).Encode(r) // the test notices a missing line
}

func transferForever(ctx context.Context, c *client.Client) error {
	for number := 0; env.Real().Sleep(ctx, transferPause) == nil; number++ {
		line, t := fmt.Sprintf("ledger/go/%07d", number), newTransfer(rand.IntN)
		err := c.Update(ctx, func(tx *client.Tx) error { return t.apply(ctx, tx, line) })
		switch {
		case err == nil:
			report{Kind: "acknowledged", Key: line}.print()
		case client.IsOutcomeUnknown(err):
			report{Kind: "unknown", Key: line, Error: err.Error()}.print()
		default:
			report{Kind: "failed", Key: line, Error: err.Error()}.print()
		}
	}
	return ctx.Err()
}

func watchLedger(ctx context.Context, c *client.Client) error {
	for e, err := range c.Watch(ctx, client.Watch{From: []byte("ledger/"), To: []byte("ledger0"), Contents: true}) {
		switch {
		case err != nil:
			return err
		case e.Kind == client.EventPut:
			report{Kind: "put", Key: string(e.Key), Value: string(e.Value), Commit: e.Commit}.print()
		case e.Kind == client.EventReset:
			report{Kind: "reset", Key: string(e.From), End: string(e.To)}.print()
		case e.Kind == client.EventResolved:
			report{Kind: "resolved", Position: e.Position}.print()
		}
	}
	return errors.New("the watch has ended")
}

func holdLocks(ctx context.Context, c *client.Client) error {
	for number := 0; ; number++ {
		held, err := lock.Acquire(ctx, c, fmt.Sprint("lock/go/", number), lock.Options{TTL: bankLockTTL})
		if err != nil {
			return err
		}
		report{Kind: "locked"}.print()

		<-held.Context().Done()
		if cause := context.Cause(held.Context()); !errors.Is(cause, lock.ErrLost) {
			return cause
		}
		report{Kind: "lost"}.print()
	}
}
