package deadlines_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
	"github.com/flotillakv/flotilla/tests/measure"
)

func TestIncrement(t *testing.T) {
	t.Parallel()
	kv, ctx := testcluster.Start(t).Keyspace("counters"), t.Context()
	put(t, kv, "key", "-100\n", time.Hour)
	deadline := entries(t, kv)[0].Deadline

	require.NoError(t, measure.Each(make([]int, 200), func(int) error {
		_, _, err := kv.Txn().Increment(ctx, key, 2)
		return err
	}))
	counted := entries(t, kv)
	require.Equal(t, []client.Entry{{Key: key, Value: []byte("300"), Commit: counted[0].Commit, Deadline: deadline}}, counted)

	for value, delta := range map[string]int64{"": 1, "1.5": 1, "1": math.MaxInt64, "-1": math.MinInt64} {
		put(t, kv, "key", value, 0)
		_, _, err := kv.Txn().Increment(ctx, key, delta)
		require.ErrorAs(t, err, new(*client.Refused), value)
		require.EqualValues(t, value, entries(t, kv)[0].Value)
	}
}

func TestCompareAndSwap(t *testing.T) {
	t.Parallel()
	kv, ctx := testcluster.Start(t).Client(), t.Context()
	winners := make(chan client.Timestamp, 20)
	require.NoError(t, measure.Each(make([]int, cap(winners)), func(int) error {
		swap, commit, err := kv.Txn().CompareAndSwap(ctx, key, nil, nil, math.MaxInt64)
		if swap.Swapped || commit != 0 {
			winners <- commit
		}
		return err
	}))
	require.Len(t, winners, 1, "an empty value is not absent")
	require.Greater(t, entries(t, kv)[0].Deadline.Year(), 2300)

	swap, commit, err := kv.Txn().CompareAndDelete(ctx, key, []byte{})
	require.NoError(t, err)
	require.Equal(t, client.Swap{Swapped: true, Previous: []byte{}}, swap)
	require.Greater(t, commit, <-winners)
	require.Empty(t, entries(t, kv))

	_, err = kv.Txn().PutTTL(ctx, key, nil, -time.Second)
	require.ErrorContains(t, err, "negative")
}

func TestDeletePrefix(t *testing.T) {
	t.Parallel()
	kv, ctx := testcluster.Start(t).Client(), t.Context()
	put(t, kv, "a\xfe", "", 0)
	put(t, kv, "b", "", 0)
	require.NoError(t, kv.Update(ctx, func(tx *client.Tx) error {
		for i := range 5000 {
			require.NoError(t, tx.Put(fmt.Append(nil, "a\xff", i), nil))
		}
		return nil
	}))

	deleted, commit, err := kv.Txn().DeletePrefix(ctx, []byte("a\xff"))
	require.NoError(t, err)
	require.Equal(t, 5000, deleted)
	require.NotZero(t, commit)

	_, _, err = kv.Txn().DeletePrefix(ctx, nil)
	require.ErrorContains(t, err, "empty")
	require.Len(t, entries(t, kv), 2)
}
