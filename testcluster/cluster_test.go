package testcluster_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
	"github.com/flotillakv/flotilla/tests/measure"
)

// patience limits the wait for something that must happen.
const patience = time.Minute

var key = []byte("key")

// data writes and reads one kind of data.
type data struct {
	write func(ctx context.Context, kv *client.Client, key, value []byte) error
	read  func(ctx context.Context, kv *client.Client, key []byte) ([]byte, error)
	split func(*testcluster.Cluster, ...[]byte)
}

var raw = data{
	write: func(ctx context.Context, kv *client.Client, key, value []byte) error { return kv.Put(ctx, key, value) },
	read: func(ctx context.Context, kv *client.Client, key []byte) ([]byte, error) {
		value, _, err := kv.Get(ctx, key)
		return value, err
	},
	split: (*testcluster.Cluster).SplitRaw,
}

var txn = data{
	write: func(ctx context.Context, kv *client.Client, key, value []byte) error {
		return kv.Update(ctx, func(tx *client.Tx) error { return tx.Put(key, value) })
	},
	read: func(ctx context.Context, kv *client.Client, key []byte) (value []byte, err error) {
		err = kv.View(ctx, func(tx *client.Tx) (err error) {
			value, _, err = tx.Get(ctx, key)
			return err
		})
		return value, err
	},
	split: (*testcluster.Cluster).SplitTxn,
}

// put writes until the write is acknowledged: a fault may leave the first outcome unknown.
func (d data) put(t testing.TB, c *testcluster.Cluster, key []byte, value string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for {
		err := d.write(ctx, c.Client(), key, []byte(value))
		if err == nil {
			return
		}
		require.ErrorAs(t, err, new(*client.OutcomeUnknown))
		require.NoError(t, ctx.Err())
	}
}

func (d data) get(t testing.TB, c *testcluster.Cluster, key []byte) string {
	t.Helper()
	value, err := d.read(t.Context(), c.Client(), key)
	require.NoError(t, err)
	return string(value)
}

// The clusters run side by side. Each keeps its own data while all its members restart.
func TestDataSurvivesARestartOfAllMembers(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		data
		stores  testcluster.Member
		options []testcluster.Option
	}{
		"raw":          {raw, 3, nil},
		"transactions": {txn, 3, nil},
		"one store":    {txn, 1, []testcluster.Option{testcluster.Stores(1)}},
		"five stores":  {raw, 5, []testcluster.Option{testcluster.Stores(5)}},
		"badger":       {txn, 1, []testcluster.Option{testcluster.Stores(1), testcluster.OnDisk(testcluster.Badger)}},
		"pebble":       {raw, 3, []testcluster.Option{testcluster.OnDisk(testcluster.Pebble)}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testcluster.Start(t, tc.options...)
			require.Empty(t, tc.get(t, c, key))
			tc.split(c) // decides the kind
			tc.put(t, c, key, name)
			for m := range tc.stores + 1 {
				c.Kill(m)
			}
			for m := range tc.stores + 1 {
				c.Restart(m)
			}
			require.Equal(t, name, tc.get(t, c, key))
		})
	}
}

// BenchmarkStart reports the median time until a cluster serves, and until it is closed again.
func BenchmarkStart(b *testing.B) {
	for name, options := range map[string][]testcluster.Option{
		"memory":           nil,
		"memory-one-store": {testcluster.Stores(1)},
		"badger":           {testcluster.OnDisk(testcluster.Badger)},
		"pebble":           {testcluster.OnDisk(testcluster.Pebble)},
	} {
		b.Run(name, func(b *testing.B) {
			var starts, closes []float64
			for b.Loop() {
				began := time.Now()
				c := testcluster.Start(b, options...)
				ready := time.Now()
				c.Close()
				starts, closes = append(starts, ready.Sub(began).Seconds()), append(closes, time.Since(ready).Seconds())
			}
			b.ReportMetric(1000*measure.Median(starts), "median-start-ms")
			b.ReportMetric(1000*slices.Max(starts), "longest-start-ms")
			b.ReportMetric(1000*measure.Median(closes), "median-close-ms")
		})
	}
}
