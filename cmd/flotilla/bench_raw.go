package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/kv/client"
)

func (a *app) benchRaw() *cobra.Command {
	f, output, o := clusterFlags{}, outputFlag{}, benchOptions{}
	c := &cobra.Command{
		Use:   "raw",
		Short: "Measure the throughput and latency of raw puts and gets",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if err := o.check(); err != nil {
				return err
			}
			var result *benchResult
			err := f.withClientFor(o.duration+benchExtra, client.Options{Connections: o.connections}, func(ctx context.Context, c *client.Client) (err error) {
				result, err = o.run(ctx, c)
				return err
			})
			if err != nil {
				return err
			}
			if output.json() {
				err = a.printJSON(result)
			} else {
				a.printBench(result)
			}
			if err == nil && result.Errors > 0 {
				return fmt.Errorf("%d operations failed, the first with: %s", result.Errors, result.FirstErr)
			}
			return err
		},
	}
	f.add(c)
	output.add(c)
	flags := c.Flags()
	flags.StringVar(&o.op, "op", "put", "put, get or mixed (half of each)")
	flags.IntVar(&o.inflight, "inflight", 64, "number of concurrent operations")
	flags.IntVar(&o.connections, "connections", 1, "connections to each store")
	flags.IntVar(&o.valueSize, "value-size", 128, "size of a value in bytes")
	flags.IntVar(&o.keys, "keys", 100_000, "number of distinct keys")
	flags.DurationVar(&o.duration, "duration", 10*time.Second, "length of the measurement")
	flags.StringVar(&o.prefix, "prefix", "bench/", "prefix of the keys")
	flags.BoolVar(&o.fill, "fill", true, "write all keys before a get or mixed run")
	flags.BoolVar(&o.verify, "verify", false, "verify the written values after the run")
	return c
}

// unsure marks a key whose last write has no known outcome.
const unsure = ^uint64(0)

func (r *benchRun) fillAll(ctx context.Context) error {
	const batch = 1000
	for from := 0; from < r.keys; from += batch {
		var pairs []client.Pair
		for i := from; i < min(from+batch, r.keys); i++ {
			r.versions[i] = 1
			pairs = append(pairs, client.Pair{Key: r.key(i), Value: r.value(1)})
		}
		if err := r.client.BatchPut(ctx, pairs, 0); err != nil {
			return fmt.Errorf("fill: %w", err)
		}
	}
	return nil
}

func (r *benchRun) put(ctx context.Context, i int) error {
	version := r.versions[i] + 1
	if r.versions[i] == unsure {
		version = 1 << 32
	}
	err := r.client.Put(ctx, r.key(i), r.value(version))
	switch {
	case err == nil:
		r.versions[i] = version
	case client.IsOutcomeUnknown(err):
		r.versions[i] = unsure
	}
	return err
}

// readBack compares every written key with its last acknowledged value.
func (r *benchRun) readBack(ctx context.Context) (verified int, err error) {
	const batch = 1000
	for from := 0; from < r.keys; from += batch {
		var keys [][]byte
		var at []int
		for i := from; i < min(from+batch, r.keys); i++ {
			if v := r.versions[i]; v != 0 && v != unsure {
				keys, at = append(keys, r.key(i)), append(at, i)
			}
		}
		values, err := r.client.BatchGet(ctx, keys)
		if err != nil {
			return verified, fmt.Errorf("read back: %w", err)
		}
		for n, value := range values {
			if string(value) != string(r.value(r.versions[at[n]])) {
				return verified, fmt.Errorf("key %s does not hold its last acknowledged value", keys[n])
			}
			verified++
		}
	}
	return verified, nil
}
