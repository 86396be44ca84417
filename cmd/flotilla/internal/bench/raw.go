package bench

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

func rawCommand(con *command.Console) *cobra.Command {
	o := &options{}
	c := &cobra.Command{Use: "raw", Short: "Benchmark raw puts and gets"}
	c.Flags().StringVar(&o.op, "op", "put", "operation: put, get or mixed (half of each)")
	return newCommand(con, c, o, o.checkRaw, func(r *run) workload { return &rawLoad{r, make([]uint64, o.keys)} })
}

func (o *options) checkRaw() error {
	switch {
	case o.op != "put" && o.op != "get" && o.op != "mixed":
		return fmt.Errorf("--op %q is not put, get or mixed", o.op)
	case o.keys < o.inflight || o.keys > maxKeys:
		return fmt.Errorf("--keys %d is not between --inflight and %d", o.keys, maxKeys)
	}
	return nil
}

// rawLoad puts and gets raw keys. Worker w owns the keys whose index is w modulo the number of
// workers, so it knows their values.
type rawLoad struct {
	*run
	versions []uint64 // per key: the last acknowledged version, 0 for none, or unsure
}

// unsure marks a key whose last write has no known outcome.
const unsure = ^uint64(0)

func (r *rawLoad) prepare(ctx context.Context) error {
	if r.op != "put" && r.fill {
		return r.fillAll(ctx)
	}
	if _, _, err := r.client.Get(ctx, r.key(0)); command.WrongKind(err) || command.ExitCode(err) == command.ExitDenied {
		return err
	}
	return nil // the measurement counts other errors
}

func (r *rawLoad) operate(ctx context.Context, w int, rnd *rand.Rand) error {
	i := w + r.inflight*rnd.IntN((r.keys-w+r.inflight-1)/r.inflight)
	if r.op == "put" || r.op == "mixed" && rnd.IntN(2) == 0 {
		return r.put(ctx, i)
	}
	_, _, err := r.client.Get(ctx, r.key(i))
	return err
}

func (r *rawLoad) finish(ctx context.Context, result *report) error {
	if !r.verify {
		return nil
	}
	n, err := r.readBack(ctx)
	result.Verified = &n
	return err
}

func (r *rawLoad) fillAll(ctx context.Context) error {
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

func (r *rawLoad) put(ctx context.Context, i int) error {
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
func (r *rawLoad) readBack(ctx context.Context) (verified int, err error) {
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
