package host

import (
	"context"
	"fmt"
	"log/slog"
	"strings"

	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab6"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab7"
)

// Transactions are the steps that Flotilla's executor runs on each key of a request.
type Transactions struct{ steps txn.Steps }

// ProductTransactions returns Flotilla's own steps.
func ProductTransactions() Transactions { return Transactions{} }

// OwnTransactions returns the steps of labs 6 and 7. Several goroutines call them at once, each for
// another key. Meet is not called, because clients have their own.
func OwnTransactions(six lab6.Steps, seven lab7.Steps) Transactions {
	commits, all := lab6.ForExecutor(six), lab7.ForExecutor(seven)
	all.Prewrite, all.Commit = commits.Prewrite, commits.Commit
	return Transactions{all}
}

// newExecutor returns nil while the solution's choice is a gap, so that raw keys work without it.
func (h *host) newExecutor() *txn.KV {
	defer func() {
		if v := recover(); strings.HasPrefix(fmt.Sprint(v), judge.GapPanic) {
			slog.Warn("transactions are rejected until step 9e.2 is written")
		} else if v != nil {
			panic(v)
		}
	}()
	return txn.New(h, txn.Options{
		Steps: h.solution.Transactions().steps,
		Locks: memlock.NewTable(0), // all locks are read from the engine
		Now: func(ctx context.Context) (uint64, error) {
			physical, logical, err := h.client.GetTS(ctx)
			return txn.Timestamp(physical, logical), err
		},
	})
}
