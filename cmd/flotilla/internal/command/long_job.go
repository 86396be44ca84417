package command

import (
	"context"
	"errors"
	"math"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/security"
)

// NoTimeLimit is the default timeout of a command that copies any number of keys. Such a command
// ends by itself if the cluster stops answering.
const NoTimeLimit = time.Duration(math.MaxInt64 / 4)

// RemoveTimeLimit is like SetDefaultTimeout with NoTimeLimit.
func (f *Cluster) RemoveTimeLimit(c *cobra.Command) {
	f.SetDefaultTimeout(c, NoTimeLimit)
	c.PersistentFlags().Lookup("timeout").DefValue = "none"
}

// LimitMemory keeps garbage from taking as much memory again as a command needs for its data. The
// limit is soft, and at least 160 MiB. GOMEMLIMIT overrides it.
func LimitMemory(bytes int64) (restore func()) {
	if os.Getenv("GOMEMLIMIT") != "" {
		return func() {}
	}
	before := debug.SetMemoryLimit(max(bytes, 160<<20))
	return func() { debug.SetMemoryLimit(before) }
}

// Target is what a package that connects by itself needs to know of the flags.
type Target struct {
	Endpoints []string
	TLS       *security.TLS
	Connect   time.Duration // the time limit for reaching the scheduler
}

// WithTarget is like WithClient for a package that connects by itself.
func (f *Cluster) WithTarget(do func(context.Context, Target) error) error {
	endpoints, err := f.endpoints()
	if err != nil {
		return err
	}
	return Interruptible(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, f.Timeout)
		defer cancel()
		err := do(ctx, Target{endpoints, &f.tls, min(f.Timeout, defaultTimeout)})
		if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) && ExitCode(err) != ExitUnreachable {
			return Advise(OutOfTime("the time limit has passed"), "the same command again, which continues")
		}
		return err
	})
}

// Interruptible calls do with a context that a signal ends.
func Interruptible(do func(context.Context) error) error {
	ctx, stop := UntilSignal(context.Background(), nil)
	defer stop()
	if err := do(ctx); err != nil {
		return Interrupted(ctx, err)
	}
	return nil
}

// RateLimit is the value of --rate-limit, in bytes per second. 0 means no limit.
type RateLimit struct{ quantity.Size }

// Add adds the flag to c, with the present value as its default. what names the bytes that count.
func (r *RateLimit) Add(c *cobra.Command, what string) {
	c.Flags().Var(r, "rate-limit", "most bytes of "+what+" per second, such as 10MiB; 0 means no limit")
}

// String, Set and Type implement pflag.Value.
func (r *RateLimit) String() string {
	if r.Size == 0 {
		return "0"
	}
	return r.Size.String()
}

func (r *RateLimit) Type() string { return "size" }

func (r *RateLimit) Set(text string) error {
	return r.UnmarshalText([]byte(strings.TrimSuffix(text, "/s")))
}
