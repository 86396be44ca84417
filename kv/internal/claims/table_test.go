package claims

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/claimpb"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// store is a table with a clock, a disk and one keyspace.
type store struct {
	Service
	t             *testing.T
	now           time.Time
	file          []byte
	full, dropped bool
	denial        error
}

func newStore(t *testing.T) *store {
	s := &store{t: t, now: time.Unix(1e9, 0)}
	s.restart()
	return s
}

func (s *store) restart() {
	s.Table = New(Options{
		Now: func() time.Time { return s.now }, Dropped: func(uint32) bool { return s.dropped },
		Logger: slog.New(slog.DiscardHandler), Saved: s.file,
		Save: func(text []byte) error {
			if s.full && text != nil {
				return errors.New("the disk is full")
			}
			s.file = text
			return nil
		},
	})
}

// request claims the keys from b to d for a second.
func request(id uint64) *claimpb.ClaimRequest {
	return &claimpb.ClaimRequest{
		Id: id, Run: 5, Sequence: 5, TtlMillis: 1000, Ranges: []*claimpb.Range{{Start: []byte("b"), End: []byte("d")}},
	}
}

func (s *store) expect(want claimpb.Outcome, r *claimpb.ClaimRequest) (known bool) {
	s.t.Helper()
	response, err := s.Claim(s.t.Context(), r)
	require.NoError(s.t, err)
	require.Equal(s.t, want, response.Outcome)
	return response.Known
}

func (s *store) expectError(want codes.Code, r *claimpb.ClaimRequest) {
	s.t.Helper()
	_, err := s.Claim(s.t.Context(), r)
	require.Equal(s.t, want, status.Code(err))
}

func (s *store) expire() { s.now = s.now.Add(time.Second) }

func (s *store) begin(m Message) (Ticket, error) {
	return s.Table.Admit(m, func(keyspace.Range) error { return s.denial })
}

func (s *store) write(m Message) error {
	ticket, err := s.begin(m)
	ticket.Done()
	return err
}

// batch writes the key c under a claim, or under none for 0.
func batch(claim uint64) Message {
	m := &kvrpcpb.RawBatchPutRequest{Context: new(kvrpcpb.Context), Pairs: []*kvrpcpb.KvPair{{Key: []byte("c")}}}
	extpb.Context(m.Context).AddClaim(claim)
	return m
}

func TestEveryWriteIsRejectedOrEndsTheClaim(t *testing.T) {
	outside, key := []byte("d"), []byte("b")
	for _, m := range []Message{
		batch(0),
		&kvrpcpb.RawPutRequest{Key: key},
		&kvrpcpb.RawCASRequest{Key: key},
		&kvrpcpb.RawDeleteRequest{Key: key},
		&kvrpcpb.RawBatchDeleteRequest{Keys: [][]byte{outside, key}},
		&kvrpcpb.RawDeleteRangeRequest{},
		&kvrpcpb.DeleteRangeRequest{EndKey: outside},
		&kvrpcpb.PrewriteRequest{Mutations: []*kvrpcpb.Mutation{{Key: outside}, {Op: kvrpcpb.Op_Del, Key: key}}},
	} {
		s := newStore(t)
		s.expect(claimpb.Outcome_GRANTED, request(1))
		require.Equal(t, errRestoring, s.write(m), "%T", m)

		s.restart()
		require.Equal(t, errUnclaimed, s.write(batch(1)))
		require.NoError(t, s.write(&kvrpcpb.RawPutRequest{Key: outside}))
		require.NoError(t, s.write(&kvrpcpb.DeleteRangeRequest{EndKey: key}))
		require.True(t, s.expect(claimpb.Outcome_GRANTED, request(1)))

		s.expire()
		require.NoError(t, s.write(m))
		require.False(t, s.Table.Covers(key))
		s.restart()
		s.expect(claimpb.Outcome_ENDED, request(1))
	}
}

func TestABatchIsNeverConcurrentWithAnotherWrite(t *testing.T) {
	s := newStore(t)
	earlier, err := s.begin(batch(0))
	require.NoError(t, err)
	s.expect(claimpb.Outcome_GRANTED, &claimpb.ClaimRequest{Id: 2})
	s.expect(claimpb.Outcome_GRANTED, request(1))
	require.Equal(t, errWait, s.write(batch(1)))

	earlier.Done()
	own, err := s.begin(batch(1))
	require.NoError(t, err)
	s.expire()
	require.Equal(t, errWait, s.write(batch(0)))

	own.Done()
	require.NoError(t, s.write(batch(0)))
}

func TestLateRequestsHaveNoEffect(t *testing.T) {
	s, earlierRun, overtaken, end := newStore(t), request(1), request(1), request(1)
	earlierRun.Run, overtaken.Sequence, end.End = 4, 4, true
	s.expect(claimpb.Outcome_GRANTED, request(1))
	s.expect(claimpb.Outcome_OCCUPIED, request(2))
	s.expect(claimpb.Outcome_SUPERSEDED, earlierRun)
	s.expectError(codes.Aborted, overtaken)

	s.expect(claimpb.Outcome_GRANTED, end)
	s.expect(claimpb.Outcome_ENDED, request(1))
	require.Equal(t, errUnclaimed, s.write(batch(1)))
	s.expect(claimpb.Outcome_GRANTED, request(2))
}

func TestWritesThatDoNotEndAClaim(t *testing.T) {
	s := newStore(t)
	s.expect(claimpb.Outcome_GRANTED, request(1))
	s.expire()
	s.denial = errors.New("denied")
	require.Equal(t, s.denial, s.write(batch(0)))

	s.denial, s.dropped = nil, true
	require.NoError(t, s.write(batch(0)))
	require.False(t, s.Table.Covers([]byte("c")))
	s.expect(claimpb.Outcome_GRANTED, request(1))
}

func TestAFullDiskForgetsTheClaims(t *testing.T) {
	s := newStore(t)
	s.expect(claimpb.Outcome_GRANTED, request(1))
	s.expire()
	s.full = true
	require.NoError(t, s.write(batch(0)))

	s.restart()
	require.False(t, s.expect(claimpb.Outcome_GRANTED, request(1)))
}

func TestLimits(t *testing.T) {
	s, twice := newStore(t), request(1)
	twice.Ranges = append(twice.Ranges, twice.Ranges...)
	s.expectError(codes.InvalidArgument, twice)

	s.expect(claimpb.Outcome_GRANTED, request(1))
	s.expire()
	for id := range uint64(2 * claimsPerUser) {
		s.expect(claimpb.Outcome_GRANTED, &claimpb.ClaimRequest{Id: 100 + id, End: true})
	}
	require.True(t, s.expect(claimpb.Outcome_GRANTED, request(1)), "ended claims go first")

	for id := range uint64(claimsPerUser - 1) {
		s.expect(claimpb.Outcome_GRANTED, &claimpb.ClaimRequest{Id: 1000 + id, TtlMillis: 1000})
	}
	s.expectError(codes.ResourceExhausted, &claimpb.ClaimRequest{Id: 2})
}
