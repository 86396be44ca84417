package client_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

func isScan(q *request) bool { return q.GetScan() != nil }

func TestSerializableScans(t *testing.T) {
	t.Parallel()
	s := startRealStore(t, "z")
	t.Run("consumed part", func(t *testing.T) { consumedParts(t, s) })
	t.Run("two bookings", func(t *testing.T) { twoBookings(t, s) })
	t.Run("late insert", func(t *testing.T) { lateInsert(t, s) })
	t.Run("protocols", func(t *testing.T) { protocolsAfterScans(t, s) })
}

// consumedParts scans the keys 3 and 6, and lets another client insert one key before the commit.
func consumedParts(t *testing.T, s *realStore) {
	type scan struct {
		from, to         string
		limit, stopAfter int
		reverse          bool
	}
	c, ctx := s.relay(t, client.Options{}), t.Context()
	for name, story := range map[string]struct {
		scans           []scan
		conflicts, free []string
	}{
		"whole":   {[]scan{{from: "1", to: "8"}}, []string{"1", "4", "7"}, []string{"0", "8"}},
		"empty":   {[]scan{{from: "4", to: "6"}}, []string{"4"}, []string{"35", "6"}},
		"limit":   {[]scan{{from: "1", to: "8", limit: 1}}, []string{"2"}, []string{"3\x00"}},
		"short":   {[]scan{{from: "1", to: "8", limit: 3}}, []string{"7"}, nil},
		"break":   {[]scan{{from: "1", to: "8", stopAfter: 2}}, []string{"5"}, []string{"7"}},
		"reverse": {[]scan{{from: "1", to: "8", stopAfter: 1, reverse: true}}, []string{"7"}, []string{"5", "8"}},
		"nested":  {[]scan{{from: "2", to: "4"}, {from: "1", to: "8"}}, []string{"1", "7"}, nil},
		"apart":   {[]scan{{from: "5", to: "8"}, {from: "1", to: "4"}}, []string{"1", "7"}, []string{"4"}},
	} {
		for i, inserted := range append(story.conflicts, story.free...) {
			for _, pessimistic := range []bool{false, true} {
				p := fmt.Sprint("consumed/", name, i, pessimistic, "/")
				put(ctx, t, c.Client, p+"3", "", p+"6", "")

				tx := c.begin(t, client.TxOptions{Serializable: true, Pessimistic: pessimistic})
				for _, s := range story.scans {
					from, to, seen := []byte(p+s.from), []byte(p+s.to), 0
					for pair, err := range tx.Range(ctx, client.Scan{From: from, To: to, Limit: s.limit, Reverse: s.reverse}) {
						require.NoError(t, err)
						clear(pair.Key) // the caller owns these slices
						seen++
						if seen == s.stopAfter {
							break
						}
					}
					clear(from)
					clear(to)
				}
				set(t, tx, "own", p+"25")
				put(ctx, t, c.Client, p+inserted, "")

				if err := tx.Commit(ctx); i < len(story.conflicts) {
					require.ErrorIs(t, err, client.ErrConflict, p)
					require.Equal(t, []string{"-"}, values(ctx, t, c.Client, p+"25"))
				} else {
					require.NoError(t, err, p)
				}
			}
		}
	}
}

// twoBookings lets both transactions prewrite before either validates. Exactly one must commit.
func twoBookings(t *testing.T, s *realStore) {
	prewritten, validate := make(chan struct{}), make(chan struct{})
	var bookings []*client.Tx
	for _, key := range []string{"room/older", "room/newer"} {
		c := s.relay(t, client.Options{})
		tx := c.begin(t, client.TxOptions{Serializable: true})
		require.Empty(t, collect(t, tx, client.Prefix([]byte("room/"))))
		set(t, tx, "booked", key)
		c.once(isPrewrite, func(ctx context.Context, q *request) (*response, error) {
			a, err := s.call(ctx, q)
			prewritten <- struct{}{}
			<-validate
			return a, err
		})
		bookings = append(bookings, tx)
	}

	older, newer := make(chan error, 1), make(chan error, 1)
	go func() { older <- bookings[0].Commit(t.Context()) }()
	go func() { newer <- bookings[1].Commit(t.Context()) }()
	<-prewritten
	<-prewritten
	close(validate)

	require.ErrorIs(t, <-older, client.ErrConflict)
	require.NoError(t, <-newer)
}

// lateInsert delays a one-phase commit, whose timestamps are old, until after the validation.
func lateInsert(t *testing.T, s *realStore) {
	c, other := s.relay(t, client.Options{}), s.relay(t, client.Options{})
	tx, insert := c.begin(t, client.TxOptions{Serializable: true}), other.begin(t, client.TxOptions{})
	require.Empty(t, collect(t, tx, client.Prefix([]byte("late/"))))
	set(t, tx, "none", "z/late")
	set(t, insert, "", "late/1")

	committed := make(chan error, 1)
	other.once(isPrewrite, func(ctx context.Context, q *request) (*response, error) {
		committed <- tx.Commit(ctx)
		return s.call(ctx, q)
	})
	require.NoError(t, insert.Commit(t.Context()))
	require.NoError(t, <-committed)
	require.Greater(t, insert.CommitTS(), tx.CommitTS())
}

func protocolsAfterScans(t *testing.T, s *realStore) {
	for _, story := range []struct{ serializable, scans, fast bool }{
		{true, true, false}, {true, false, true}, {false, true, true},
	} {
		c := s.relay(t, client.Options{})
		tx := c.begin(t, client.TxOptions{SnapshotIsolation: !story.serializable})
		get(t, tx, "protocol/read")
		if story.scans {
			collect(t, tx, client.Prefix([]byte("protocol/")))
		}
		set(t, tx, "", "protocol/written")
		require.NoError(t, tx.Commit(t.Context()))

		prewrite := c.last(isPrewrite).GetPrewrite()
		require.Equal(t, story.fast, prewrite.TryOnePc, "%+v", story)
		require.Equal(t, story.fast, prewrite.MinCommitTs != 0, "readers must not push a validated commit")
	}
}
