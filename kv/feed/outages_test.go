package feed

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/feedpb"
)

// oneOutage implements Uptime.
type oneOutage struct {
	after, before uint64
	undecided     bool
	recorded      uint64
}

func (o *oneOutage) RecordMark(mark uint64) { o.recorded = max(o.recorded, mark) }

func (o *oneOutage) OutageEnd(_ context.Context, mark uint64) (uint64, bool, error) {
	if o.after < mark && mark < o.before {
		return o.before, !o.undecided, nil
	}
	return 0, true, nil
}

func TestOnlyAClientsMarkInAnOutageIsReset(t *testing.T) {
	s := newStore(t, 1, 1<<20, 100, Limits{})
	outage := &oneOutage{after: s.now(), undecided: true}
	within := s.now()
	commit := s.lock("a", "1") // holds all checkpoints in the outage
	outage.before = s.now()
	s.feed.opts.Uptime = outage

	earlier := s.watch(Watcher{}, &feedpb.Range{After: outage.after})
	fromClock := s.watch(Watcher{ClockTime: within}, &feedpb.Range{After: within})
	lost := s.watch(Watcher{}, &feedpb.Range{After: within})
	s.pass(3 * time.Second)
	require.Greater(t, earlier.resolved, within)
	require.Equal(t, within, lost.resolved)

	outage.undecided = false
	commit()
	s.pass(3 * time.Second)
	require.Equal(t, []int{0, 0, 1}, []int{earlier.resets, fromClock.resets, lost.resets})
	require.Equal(t, []string{"a=1"}, lost.changes)
}

func TestMarksAreRecordedBeforeTheyAreSent(t *testing.T) {
	s, uptime := newStore(t, 1, 1<<20, 100, Limits{}), new(oneOutage)
	s.feed.opts.Uptime = uptime
	c := s.watch(Watcher{}, &feedpb.Range{})
	c.receive = func(r *feedpb.WatchResponse) { require.Equal(t, r.Resolved, uptime.recorded) }

	s.pass(3 * time.Second)
	s.lock("a", "1")()
	s.pass(3 * time.Second)
	require.Len(t, c.changes, 1)
}
