package client_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/testcluster"
)

// A standby applies a layer in many transactions, so its snapshots may show a part of a transaction.
func TestHistoryBeginsAtPromotionDespiteHold(t *testing.T) {
	t.Parallel()
	s, ctx, key := newSite(t, testcluster.Start(t), "west"), t.Context(), []byte("site")
	c := s.Client()
	before, err := c.Now(ctx)
	require.NoError(t, err)
	_, err = s.scheduler.UpdateServiceSafePoint(ctx, "old", uint64(before), time.Hour)
	require.NoError(t, err)
	optimistic, err := c.Begin(ctx)
	require.NoError(t, err)
	late, err := c.BeginWith(ctx, pessimistic)
	require.NoError(t, err)
	holder, err := c.BeginWith(ctx, pessimistic)
	require.NoError(t, err)
	lock(t, holder, "locked")

	s.demote()
	s.promote(s, false)

	read := func(tx *client.Tx) error {
		_, _, err := tx.Get(ctx, key)
		return err
	}
	require.NoError(t, c.ViewWith(ctx, client.ViewOptions{MaxStaleness: time.Hour, Replica: client.Follower}, read))

	whole, err := client.Dial(ctx, []string{s.Endpoint()}, nil, client.Options{AllKeyspaces: true})
	require.NoError(t, err)
	defer whole.Close()
	for _, reader := range []*client.Client{c, whole} {
		for _, replica := range []client.Replica{client.Leader, client.Follower} {
			require.NoError(t, reader.ViewWith(ctx, client.ViewOptions{At: before, Replica: replica}, func(tx *client.Tx) error {
				require.ErrorIs(t, read(tx), client.ErrTooOld)
				_, err := tx.BatchGet(ctx, bytesOf("a", "site"))
				require.ErrorIs(t, err, client.ErrTooOld)
				for _, err = range tx.Range(ctx, client.Scan{}) {
				}
				require.ErrorContains(t, err, "promotion")
				return nil
			}))
		}
		for _, err := range reader.Watch(ctx, client.Watch{After: client.Position{Time: before}}) {
			require.ErrorIs(t, err, client.ErrTooOld)
		}
	}

	set(t, optimistic, "late", "other")
	require.ErrorIs(t, optimistic.Commit(ctx), client.ErrTooOld)
	_, _, err = late.GetForUpdate(ctx, key)
	require.ErrorIs(t, err, client.ErrTooOld)
	require.NoError(t, holder.Rollback(ctx))
	require.NoError(t, c.Put(ctx, []byte("locked"), nil))

	oldest, err := s.scheduler.UpdateServiceSafePoint(ctx, "new", uint64(before), time.Hour)
	require.NoError(t, err)
	require.Equal(t, s.role().Promoted, oldest)
	hold := admin.HoldRequest{Name: "new", At: uint64(before), TTL: "1h"}
	_, err = s.api.Do(ctx, http.MethodPost, "/pd/api/v1/flotilla/gc/holds", hold, new(admin.Hold))
	require.ErrorContains(t, err, "promotion")
}
