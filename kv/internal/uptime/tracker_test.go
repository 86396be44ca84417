package uptime

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/datadir"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
)

// rig is a store's directory, clock and scheduler. The scheduler has the outage (10, 50).
type rig struct {
	env.Env
	t   *testing.T
	dir *datadir.Dir
	now time.Time

	request  *schedulerpb.SyncOutagesRequest // the last one
	response *schedulerpb.SyncOutagesResponse
	err      error
}

func newRig(t *testing.T) *rig {
	outages := &schedulerpb.Outages{List: []*schedulerpb.Outage{{After: 10, Before: 50}}}
	return &rig{
		t: t, dir: datadir.At(datadir.Store, t.TempDir()), now: time.Unix(1000, 0),
		response: &schedulerpb.SyncOutagesResponse{Outages: outages, RunningSince: 51},
	}
}

func (r *rig) Now() time.Time { return r.now }

func (r *rig) sync(_ context.Context, req *schedulerpb.SyncOutagesRequest) (*schedulerpb.SyncOutagesResponse, error) {
	r.request = req
	return r.response, r.err
}

// start returns a tracker that has tried to report once.
func (r *rig) start(hasData bool) *Tracker {
	tracker := Open(Options{
		Dir: r.dir, Overwrite: r.dir.Write, HasData: hasData, Sync: r.sync, Env: r, Logger: slog.New(slog.DiscardHandler),
	})
	_, _, err := tracker.OutageEnd(r.t.Context(), 1)
	require.ErrorIs(r.t, err, r.err)
	return tracker
}

func (r *rig) requireEnd(tracker *Tracker, mark, want uint64) {
	r.t.Helper()
	end, decided, err := tracker.OutageEnd(r.t.Context(), mark)
	require.NoError(r.t, err)
	require.True(r.t, decided)
	require.Equal(r.t, want, end)
}

func TestARunIsKeptUntilTheSchedulerHasIt(t *testing.T) {
	r := newRig(t)
	first := r.start(false)
	require.Nil(t, r.request.Previous)
	first.RecordMark(89)
	first.RecordMark(60)

	r.err = errors.New("no scheduler")
	r.start(true).RecordStop()

	r.err = nil
	r.start(true)
	require.EqualValues(t, 51, r.request.Previous.GetSince())
	require.EqualValues(t, 89, r.request.Previous.GetUntil())
}

func TestMissingAndDamagedFiles(t *testing.T) {
	r := newRig(t)
	r.start(true)
	require.Equal(t, uint64(math.MaxUint64), r.request.Previous.GetUntil())

	require.NoError(t, r.dir.Write(File, []byte("flotilla uptime, format 1\nsince 1\nuntil 2\n")))
	r.start(true)
	require.Nil(t, r.request.Previous)
}

func TestAResetWaitsForTheOtherStores(t *testing.T) {
	r := newRig(t)
	tracker := r.start(true)
	r.requireEnd(tracker, 10, 0)
	_, decided, err := tracker.OutageEnd(t.Context(), 11)
	require.NoError(t, err)
	require.False(t, decided)

	r.response.Outages = &schedulerpb.Outages{List: []*schedulerpb.Outage{{After: 11, Before: 50}}}
	r.now = r.now.Add(reportsDelay)
	r.requireEnd(tracker, 11, 0)
	r.requireEnd(tracker, 12, 50)
	require.EqualValues(t, 51, r.request.RunningSince)
	require.Nil(t, r.request.Previous)

	r.now, r.err = r.now.Add(time.Hour), errors.New("no scheduler")
	r.requireEnd(tracker, 50, 0)
}

func TestASchedulerOfAnEarlierRelease(t *testing.T) {
	r := newRig(t)
	tracker := r.start(true)
	r.now, r.response = r.now.Add(reportsDelay), nil
	r.requireEnd(tracker, 12, 50)
	r.requireEnd(r.start(true), 12, 0)
}
