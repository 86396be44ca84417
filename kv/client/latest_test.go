package client_test

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

func latest(t *testing.T, c *relay, key string) string {
	t.Helper()
	value, found, err := c.Txn().GetLatest(t.Context(), []byte(key))
	require.NoError(t, err)
	if !found {
		return "-"
	}
	return string(value)
}

func isCommit(q *request) bool { return q.GetCommit() != nil }
func isCheck(q *request) bool  { return q.GetCheckTxnStatus() != nil }

// delay holds the next request that matches until resume is called.
func (r *relay) delay(t *testing.T, matches func(*request) bool) (arrived <-chan struct{}, resume func()) {
	waiting := make(chan struct{})
	held, resume := context.WithCancel(t.Context())
	r.once(matches, func(ctx context.Context, q *request) (*response, error) {
		close(waiting)
		<-held.Done()
		return r.store.call(ctx, q)
	})
	return waiting, resume
}

func latestValues(t *testing.T, s *realStore) {
	c, ctx := s.relay(t, client.Options{}), t.Context()
	require.Equal(t, "-", latest(t, c, "latest/a"))
	_, err := c.Txn().PutTTL(ctx, []byte("latest/a"), nil, time.Hour)
	require.NoError(t, err)

	tx := c.begin(t, pessimistic)
	lock(t, tx, "latest/a")
	want, _, err := tx.GetEntry(ctx, []byte("latest/a"))
	require.NoError(t, err)
	got, found, err := c.Txn().GetLatestEntry(ctx, []byte("latest/a"))
	require.NoError(t, err)
	require.True(t, found)
	require.Equal(t, want, got)
	require.NotZero(t, got.Deadline)
	require.NoError(t, tx.Commit(ctx))

	_, _, err = c.Txn().GetLatest(ctx, make([]byte, 9<<10))
	require.ErrorAs(t, err, new(*client.Refused))
}

// The reader neither ends nor blocks a live transaction, and does not ignore its lock a second time.
func latestDuringTwoPhases(t *testing.T, s *realStore) {
	reader, writer := s.relay(t, client.Options{}), s.relay(t, client.Options{Protocol: client.TwoPhases})
	tx := writer.begin(t, client.TxOptions{})
	set(t, tx, "new", "phases/a", "z/phases")
	prewritten, resume := writer.delay(t, isCommit)
	writer.delay(t, func(q *request) bool {
		return isCommit(q) && bytes.HasSuffix(q.GetCommit().Keys[0], []byte("z/phases"))
	})
	committed := make(chan error, 1)
	go func() { committed <- tx.Commit(t.Context()) }()

	<-prewritten
	require.Equal(t, []string{"-", "-"}, []string{latest(t, reader, "phases/a"), latest(t, reader, "z/phases")})
	resume()
	require.NoError(t, <-committed)

	require.Len(t, s.locks(t, "z/phases"), 1)
	require.Equal(t, "new", latest(t, reader, "z/phases"))
}

// The commit has been acknowledged while its primary key is still locked.
func latestAfterAsyncCommit(t *testing.T, s *realStore) {
	reader, writer := s.relay(t, client.Options{}), s.relay(t, client.Options{Protocol: client.AsyncCommit})
	writer.once(isPrewrite, func(ctx context.Context, q *request) (*response, error) {
		q.GetPrewrite().MaxCommitTs = 0 // a slow machine must not cause a second phase
		return s.call(ctx, q)
	})
	_, resume := writer.delay(t, isCommit)
	put(t.Context(), t, writer.Client, "async/a", "new")

	reader.once(isCheck, func(ctx context.Context, q *request) (*response, error) {
		defer resume()
		return s.call(ctx, q)
	})
	require.Equal(t, "new", latest(t, reader, "async/a"))
}
