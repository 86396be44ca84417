package data

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// withBulk is like withKeys for a command that reads or writes any number of keys.
func (f *kvFlags) withBulk(c *cobra.Command, do func(context.Context, bulk.Cluster) error) error {
	f.WaitLong(c, command.NoTimeLimit)
	defer command.LimitMemory(0)()
	return f.WithClients(f.Timeout, client.Options{}, func(ctx context.Context, s *scheduler.Client, kv *client.Client) error {
		is, err := f.kindOfKeys(ctx, s, kv)
		if err != nil {
			return err
		}
		if is == kind.Raw && f.transactional() {
			return command.Advise(command.HoldsRawKeys(f.keyspace, ""), "drop --txn and --at")
		}
		return do(ctx, bulk.Cluster{Scheduler: s, KV: kv, Transactional: f.transactional() || command.UsesTransactions(f.keyspace, is)})
	})
}

// outOfTime is the error after the context of withBulk has ended. If a signal was the cause, withBulk
// returns that instead.
func outOfTime() error { return command.OutOfTime("the time limit has passed") }
