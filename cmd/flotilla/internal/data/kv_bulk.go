package data

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/bulk"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/quantity"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// noTimeLimit is the default timeout of an import and an export. They end by themselves if the
// cluster does not answer for a minute.
const noTimeLimit = time.Duration(math.MaxInt64 / 4)

// withBulk is like withKeys for a command that reads or writes any number of keys.
func (f *kvFlags) withBulk(c *cobra.Command, do func(context.Context, bulk.Cluster) error) error {
	f.WaitLong(c, noTimeLimit)
	return f.WithClients(f.Timeout, client.Options{}, func(ctx context.Context, s *scheduler.Client, kv *client.Client) error {
		is, _, err := command.KindOf(ctx, s)
		if err != nil && !errors.As(err, new(*scheduler.NotBootstrapped)) {
			return err
		}
		if is == kind.Raw && f.transactional() {
			return command.Advise(errcode.New(errcode.WrongDataKind, "this cluster holds raw keys"), "drop --txn and --at")
		}
		return do(ctx, bulk.Cluster{Scheduler: s, KV: kv, Transactional: f.transactional() || is == kind.Transactional})
	})
}

// outOfTime is the error after the context of withBulk has ended. If a signal was the cause, withBulk
// returns that instead.
func outOfTime() error { return command.OutOfTime("the time limit has passed") }

// rateLimit is the value of --rate-limit.
type rateLimit struct{ quantity.Size }

func (r *rateLimit) add(c *cobra.Command) {
	c.Flags().Var(r, "rate-limit", "most bytes of keys and values per second, such as 10MiB (default no limit)")
}

func (r *rateLimit) limiter() *bulk.Limiter { return bulk.NewLimiter(int64(r.Size)) }

func (r *rateLimit) String() string {
	if r.Size == 0 {
		return ""
	}
	return r.Size.String()
}

func (r *rateLimit) Type() string { return "size" }

func (r *rateLimit) Set(text string) error { return r.UnmarshalText([]byte(text)) }
