package worker_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// failingScheduler fails everything, and counts.
type failingScheduler struct{ calls int }

func (s *failingScheduler) GetRegionByID(context.Context, uint64) (*metapb.Region, *metapb.Peer, error) {
	return nil, nil, errors.New("no scheduler")
}

func (s *failingScheduler) AskBatchSplit(context.Context, *metapb.Region, uint32) ([]*pdpb.SplitID, error) {
	return nil, errors.New("scheduler unreachable")
}

func (s *failingScheduler) ReportBatchSplit(context.Context, []*metapb.Region) error {
	return errors.New("scheduler unreachable")
}

func (s *failingScheduler) RegionHeartbeat(ctx context.Context, _ *pdpb.RegionHeartbeatRequest) error {
	s.calls++
	return errors.New("no scheduler")
}

func (s *failingScheduler) StoreHeartbeat(ctx context.Context, _ *pdpb.StoreStats) error {
	s.calls++
	if _, bounded := ctx.Deadline(); !bounded {
		panic("a report may hang")
	}
	return errors.New("no scheduler")
}

func TestReportsThatFailAreDropped(t *testing.T) {
	s := &failingScheduler{}
	r := worker.NewReporter(s, slog.New(slog.DiscardHandler))
	r.Offer(worker.RegionReport{Request: &pdpb.RegionHeartbeatRequest{}})
	r.Offer(worker.StoreReport{Stats: &pdpb.StoreStats{}})
	for r.Step(t.Context()) {
	}
	require.Equal(t, 2, s.calls)
}

// fakeStore is a log and an engine.
type fakeStore struct {
	last, durable   uint64
	bytes           int64
	purges, flushes int
	purgeErr        error
	flushErr        error
}

func (f *fakeStore) Purge() error          { f.purges++; return f.purgeErr }
func (f *fakeStore) Stats() logstore.Stats { return logstore.Stats{DiskBytes: f.bytes} }
func (f *fakeStore) LastSeq() uint64       { return f.last }
func (f *fakeStore) DurableSeq() uint64    { return f.durable }
func (f *fakeStore) Flush(context.Context) error {
	f.flushes++
	return f.flushErr
}

func TestLogKeeperFlushesOnlyAQuietEngineBehindALargeLog(t *testing.T) {
	f := &fakeStore{last: 10, durable: 5, bytes: 1000}
	var fatal error
	k := worker.NewLogKeeper(worker.LogKeeperOptions{
		Log: f, Engine: f, Logger: slog.New(slog.DiscardHandler), Fatal: func(err error) { fatal = err },
		FlushBytes: 500, FlushAfter: time.Minute,
	})
	look := func(now time.Duration) int {
		require.True(t, k.Offer(now))
		require.True(t, k.Step(t.Context()))
		return f.flushes
	}
	require.Equal(t, 0, look(1*time.Minute), "it has just moved")
	require.Equal(t, 0, look(2*time.Minute-1))
	f.bytes = 499
	require.Equal(t, 0, look(3*time.Minute), "the log is small")
	f.bytes = 500
	require.Equal(t, 1, look(4*time.Minute))
	require.Equal(t, 1, look(4*time.Minute+1), "not at every look")
	f.durable = 10
	require.Equal(t, 1, look(9*time.Minute), "everything is durable")
	require.Equal(t, 6, f.purges)
	require.NoError(t, fatal)

	f.last, f.flushErr = 11, errors.New("no space")
	require.Equal(t, 2, look(20*time.Minute))
	require.ErrorIs(t, fatal, f.flushErr)
	f.purgeErr = errors.New("gone")
	look(21 * time.Minute)
	require.ErrorIs(t, fatal, f.purgeErr)
}

// indebtedStore has a log of several segments, and an engine that reports its debt.
type indebtedStore struct {
	fakeStore
	debt float64
}

func (s *indebtedStore) Stats() logstore.Stats { return logstore.Stats{Segments: 2} }
func (s *indebtedStore) Debt() float64         { return s.debt }

func TestLogKeeperDoesNotHurryAnEngineThatCannotCompact(t *testing.T) {
	s := &indebtedStore{fakeStore: fakeStore{last: 10}}
	k := worker.NewLogKeeper(worker.LogKeeperOptions{
		Log: s, Engine: s, Logger: slog.New(slog.DiscardHandler), FlushBytes: 500, FlushAfter: time.Minute,
		Scarce: func() (scarce, fits bool) { return true, true },
	})
	look := func(now time.Duration) int {
		require.True(t, k.Offer(now))
		require.True(t, k.Step(t.Context()))
		return s.flushes
	}
	require.Equal(t, 1, look(10*time.Second))
	s.debt = 0.5
	require.Equal(t, 1, look(69*time.Second))
	require.Equal(t, 2, look(70*time.Second))
}
