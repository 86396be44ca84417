package bench

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

// extraTime is the time allowed for filling before the measurement and verifying after it.
const extraTime = 10 * time.Minute

// maxKeys limits --keys.
const maxKeys = 100_000_000

// options describe one run.
type options struct {
	op          string
	inflight    int
	rate        int64
	connections int
	valueSize   int
	keys        int
	duration    time.Duration
	prefix      string
	verify      bool
	fill        bool
	keysPerTxn  int // 0 in a raw run
	pessimistic bool
	latest      bool
}

// report is the outcome of one run.
type report struct {
	Op         string  `json:"op"`
	Inflight   int     `json:"inflight"`
	ValueSize  int     `json:"value_size"`
	Keys       int     `json:"keys"`
	Seconds    float64 `json:"seconds"`
	Ops        int64   `json:"ops"`
	OpsPerSec  float64 `json:"ops_per_second"`
	Errors     int64   `json:"errors"`
	Unknown    int64   `json:"outcome_unknown"`
	P50        float64 `json:"p50_us"`
	P95        float64 `json:"p95_us"`
	P99        float64 `json:"p99_us"`
	Max        float64 `json:"max_us"`
	KeysPerTxn int     `json:"keys_per_txn,omitempty"`
	Conflicts  *int64  `json:"conflicts,omitempty"`
	Verified   *int    `json:"verified,omitempty"`
	FirstErr   string  `json:"first_error,omitempty"`
	Rate       int64   `json:"rate,omitempty"`
	NotStarted *int64  `json:"not_started,omitempty"` // with a rate
}

// Command returns the command bench.
func Command(con *command.Console) *cobra.Command {
	c := &cobra.Command{
		Use:   "bench",
		Short: "Benchmark a cluster",
		Args:  command.Subcommand,
		RunE:  func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(rawCommand(con), txnCommand(con))
	return c
}

// newCommand adds the shared flags to c, and makes it run a workload.
func newCommand(con *command.Console, c *cobra.Command, o *options, check func() error, newWorkload func(*run) workload) *cobra.Command {
	f, yes := &command.Flags{}, false
	c.Args = cobra.NoArgs
	c.RunE = func(*cobra.Command, []string) error {
		if err := cmp.Or(o.check(), check()); err != nil {
			return command.Usage(err)
		}

		// A cluster with a name is one of flotilla init or of the chart, and so may be in production.
		warning := fmt.Sprintf("the benchmark will slow other clients down, and may leave %d keys with the prefix %q", o.keys, o.prefix)
		if err := f.WarnAndConfirm(con, yes || f.GivenName() == "", warning, "Run the benchmark?"); err != nil {
			return err
		}

		var result *report
		limit := max(o.duration, o.duration+extraTime) // the sum may overflow
		err := f.WithClientFor(limit, client.Options{Connections: o.connections}, func(ctx context.Context, c *client.Client) (err error) {
			r := newRun(o, c)
			result, err = r.run(ctx, newWorkload(r))
			return err
		})
		if err != nil {
			return err
		}
		if f.JSON() {
			err = con.PrintJSON(result)
		} else {
			printReport(con, result)
			printRate(con, result)
		}
		if err == nil && result.Errors > 0 {
			return fmt.Errorf("%d operations failed, the first with: %s", result.Errors, result.FirstErr)
		}
		return err
	}
	f.Add(c)
	f.AddKeyspace(c)
	flags := c.Flags()
	flags.IntVar(&o.inflight, "inflight", 64, "number of concurrent operations")
	flags.Int64Var(&o.rate, "rate", 0, "operations per second; latency then counts from the scheduled start (default: no limit)")
	flags.IntVar(&o.connections, "connections", 1, "number of connections to each store")
	flags.IntVar(&o.valueSize, "value-size", 128, "size of a value in bytes")
	flags.IntVar(&o.keys, "keys", 100_000, "number of distinct keys")
	flags.DurationVar(&o.duration, "duration", 10*time.Second, "length of the measurement")
	flags.StringVar(&o.prefix, "prefix", "bench/", "prefix of the keys")
	flags.BoolVar(&o.fill, "fill", true, "write all keys before a run that reads them")
	flags.BoolVar(&o.verify, "verify", false, "verify the written values after the run")
	return command.AddYes(c, &yes)
}

func (o *options) check() error {
	switch {
	case o.inflight < 1 || o.inflight > 100_000:
		return fmt.Errorf("--inflight %d is not between 1 and 100000", o.inflight)
	case o.rate < 0 || o.rate > maxRate:
		return fmt.Errorf("--rate %d is not between 0 (no limit) and %d", o.rate, maxRate)
	case o.connections < 1 || o.connections > 1000:
		return fmt.Errorf("--connections %d is not between 1 and 1000", o.connections)
	case o.valueSize < 8 || o.valueSize > 4<<20:
		return fmt.Errorf("--value-size %d is not between 8 and %d", o.valueSize, 4<<20)
	case o.duration <= 0:
		return fmt.Errorf("--duration %v is not positive", o.duration)
	}
	return nil
}

func printReport(con *command.Console, r *report) {
	if r.Conflicts != nil {
		printTxnReport(con, r)
		return
	}
	con.Printf("%s: %d in flight, %d bytes, %d keys, %.1f s\n", r.Op, r.Inflight, r.ValueSize, r.Keys, r.Seconds)
	con.Printf("%.0f ops/s   %s\n", r.OpsPerSec, r.latencies())
	con.Printf("%d operations, %d failed, %d of them with an unknown outcome\n", r.Ops, r.Errors, r.Unknown)
	if r.Verified != nil {
		con.Printf("%d keys read back as they were written\n", *r.Verified)
	}
}

func printRate(con *command.Console, r *report) {
	if r.NotStarted == nil {
		return
	}
	con.Printf("%d a second were due. Latencies count from the due time, and include up to about 1 ms for a late timer\n", r.Rate)
	if *r.NotStarted > 0 {
		con.Printf("%d were still waiting at the end, and are not in the latencies: lower --rate, or raise --inflight\n", *r.NotStarted)
	}
}

func (r *report) latencies() string {
	return fmt.Sprintf("p50 %s   p95 %s   p99 %s   max %s", micros(r.P50), micros(r.P95), micros(r.P99), micros(r.Max))
}

func micros(us float64) string {
	return time.Duration(us * float64(time.Microsecond)).Round(time.Microsecond).String()
}
