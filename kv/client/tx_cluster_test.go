package client_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

// model is the expected content of a transaction's view.
type model map[string]string

func (m model) scan(s client.Scan) (pairs []string) {
	keys := slices.Sorted(maps.Keys(m))
	if s.Reverse {
		slices.Reverse(keys)
	}
	for _, k := range keys {
		if k < string(s.From) || len(s.To) > 0 && k >= string(s.To) || s.Limit > 0 && len(pairs) == s.Limit {
			continue
		}
		if s.KeyOnly {
			pairs = append(pairs, k+"=")
		} else {
			pairs = append(pairs, k+"="+m[k])
		}
	}
	return pairs
}

func collect(t *testing.T, tx *client.Tx, s client.Scan) (pairs []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second) // ends a scan that does not advance
	defer cancel()

	for p, err := range tx.Range(ctx, s) {
		require.NoError(t, err)
		require.Equal(t, s.KeyOnly, p.Value == nil)
		pairs = append(pairs, fmt.Sprintf("%s=%s", p.Key, p.Value))
	}
	return pairs
}

// Random ranges in both directions equal a model, with the transaction's own writes, at earlier
// times, and while the regions split under the client's cache.
func TestRangeAgreesWithModel(t *testing.T) {
	t.Parallel()
	cluster := testcluster.Start(t)
	rangeAgreesWithModel(t, cluster.Client(), func(key string) { cluster.SplitTxn([]byte(key)) })
}

func rangeAgreesWithModel(t *testing.T, c *client.Client, split func(key string)) {
	ctx, seed := t.Context(), rand.Uint64()
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 0))
	key := func() []byte { // some keys are prefixes of others, and some fill a group of the encoding
		return fmt.Appendf(nil, "%03d%s", r.IntN(200), []string{"", "\x00", "\xff", "12345", "12345\x00"}[r.IntN(5)])
	}
	check := func(tx *client.Tx, m model) {
		for range 8 {
			s := client.Scan{Reverse: r.IntN(2) == 0, KeyOnly: r.IntN(4) == 0, Limit: r.IntN(2) * r.IntN(100)}
			if r.IntN(3) > 0 {
				s.From = key()
			}
			if r.IntN(3) > 0 {
				s.To = key()
			}
			require.Equal(t, m.scan(s), collect(t, tx, s), "%+v", s)
		}
	}
	now, earlier := model{}, map[client.Timestamp]model{}
	for round := range 12 {
		tx, err := c.Begin(ctx)
		require.NoError(t, err)
		for i := range 1 + r.IntN(300) {
			if k := key(); r.IntN(4) == 0 {
				require.NoError(t, tx.Delete(k))
				delete(now, string(k))
			} else {
				now[string(k)] = fmt.Sprint(round, i)[:r.IntN(4)]
				require.NoError(t, tx.Put(k, []byte(now[string(k)])))
			}
		}
		if round > 4 {
			split(string(key()))
		}
		check(tx, now)
		require.NoError(t, tx.Commit(ctx))
		earlier[tx.CommitTS()] = maps.Clone(now)
	}
	for _, at := range slices.Sorted(maps.Keys(earlier)) {
		require.NoError(t, c.ViewAt(ctx, at, func(tx *client.Tx) error { check(tx, earlier[at]); return nil }))
	}
}

func TestTransactionsOnACluster(t *testing.T) {
	t.Parallel()
	c, ctx := testcluster.Start(t).Client(), t.Context()
	var refused *client.Refused

	t.Run("a loop may write, and does not meet its own writes", func(t *testing.T) {
		put(ctx, t, c, "loop/a", "1", "loop/b", "2")
		loop := client.Scan{From: []byte("loop/"), To: []byte("loop0")}
		require.NoError(t, c.Update(ctx, func(tx *client.Tx) error {
			require.NoError(t, tx.Put([]byte("loop/c"), []byte("3")))
			for p, err := range tx.Range(ctx, loop) {
				require.NoError(t, err)
				require.NoError(t, tx.Delete(p.Key))
				require.NoError(t, tx.Put(append(p.Key, '+'), p.Value))
			}
			require.Equal(t, []string{"loop/a+=1", "loop/b+=2", "loop/c+=3"}, collect(t, tx, loop))
			return nil
		}))
	})

	t.Run("the second of two writers conflicts", func(t *testing.T) {
		tx, err := c.Begin(ctx)
		require.NoError(t, err)
		put(ctx, t, c, "race", "first")
		require.NoError(t, tx.Put([]byte("race"), []byte("second")))
		require.ErrorIs(t, tx.Commit(ctx), client.ErrConflict)
		require.Zero(t, tx.CommitTS())
		require.ErrorAs(t, tx.Commit(ctx), &refused)
		require.ErrorAs(t, tx.Put([]byte("race"), nil), &refused)
		require.ErrorAs(t, c.Update(ctx, func(tx *client.Tx) error { return tx.Commit(ctx) }), &refused)
		require.Equal(t, []string{"first"}, values(ctx, t, c, "race"))
	})

	t.Run("a write past a limit is refused at once", func(t *testing.T) {
		require.NoError(t, c.Update(ctx, func(tx *client.Tx) error {
			require.ErrorAs(t, tx.Put(nil, nil), &refused)
			require.ErrorAs(t, tx.Delete(make([]byte, 8<<10+1)), &refused)
			require.ErrorAs(t, tx.Put([]byte("large"), make([]byte, 6<<20+1)), &refused)
			largest := 6 << 20
			if testing.Short() { // under the race detector, replicating it can take longer than an election
				largest = 64 << 10
			}
			return tx.Put(make([]byte, 8<<10), make([]byte, largest))
		}))
	})

	t.Run("a read at a time is repeatable or refused", func(t *testing.T) {
		now, err := c.Now(ctx)
		require.NoError(t, err)
		soon := client.TimestampOf(now.Time().Add(300 * time.Millisecond))
		require.NoError(t, c.ViewAt(ctx, soon, func(tx *client.Tx) error {
			put(ctx, t, c, "late", "1")
			_, found, err := tx.Get(ctx, []byte("late"))
			require.False(t, found)
			return err
		}))
		for _, at := range []time.Time{{}, now.Time().Add(time.Hour), time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)} {
			require.ErrorAs(t, c.ViewAt(ctx, client.TimestampOf(at), nil), &refused, "%v", at)
		}
	})
}
