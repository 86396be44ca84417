package uptime

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/datadir"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
)

const (
	// syncTimeout ends a watch that waits for the scheduler, before its client finds it silent.
	syncTimeout = 2500 * time.Millisecond

	// reportsDelay is how long a store that has started waits for the reports of the others, before
	// it resets a watch. They may shorten the outage.
	reportsDelay = 3 * time.Second

	// maxAge is how old the scheduler's response may be if it causes a reset.
	maxAge = time.Second

	// stopMargin is added to the time of an orderly stop, because timestamps can be a few seconds
	// ahead of the store's clock.
	stopMargin = 5 * time.Second
)

// Options configure a Tracker.
type Options struct {
	Dir     *datadir.Dir
	HasData bool // the store has regions from an earlier process

	// Overwrite is like Dir.Write, but quick: it need be neither atomic nor durable.
	Overwrite func(name string, text []byte) error

	// Sync calls the scheduler; see SyncOutages of package scheduler/client.
	Sync func(context.Context, *schedulerpb.SyncOutagesRequest) (*schedulerpb.SyncOutagesResponse, error)

	Env    env.Env
	Logger *slog.Logger
}

// Tracker belongs to one run of a store. Its methods are safe for concurrent use.
type Tracker struct {
	opts     Options
	previous *schedulerpb.StoreRun
	record   record

	due     chan struct{} // a report was requested
	syncing chan struct{} // full during a call of Options.Sync
	state   atomic.Pointer[state]
}

// state is what the scheduler has said. It is immutable, and zero before the first response.
type state struct {
	runningSince        uint64
	outages             []*schedulerpb.Outage
	firstSync, lastSync time.Time
}

// outageEnd returns the end of the last outage that contains a time, or 0.
func (s *state) outageEnd(ts uint64) (end uint64) {
	for _, o := range s.outages {
		if o.After < ts && ts < o.Before {
			end = o.Before
		}
	}
	return end
}

// Open reads the previous run from the directory.
func Open(o Options) *Tracker {
	t := &Tracker{
		opts: o, previous: readPrevious(o), record: record{dir: o.Dir, log: o.Logger},
		due: make(chan struct{}, 1), syncing: make(chan struct{}, 1),
	}
	t.state.Store(new(state))
	return t
}

// Run reports to the scheduler at once and after each call of Report, until ctx ends.
func (t *Tracker) Run(ctx context.Context) {
	for {
		if _, err := t.sync(ctx, 0); err != nil {
			t.opts.Logger.Debug("uptime was not reported", "err", err)
		}
		select {
		case <-t.due:
		case <-ctx.Done():
			return
		}
	}
}

// Report asks Run to tell the scheduler that the store still runs. It does not block.
func (t *Tracker) Report() {
	select {
	case t.due <- struct{}{}:
	default:
	}
}

// RecordMark records a mark that a watch is about to send.
func (t *Tracker) RecordMark(mark uint64) { t.record.extend(mark, t.opts.Overwrite) }

// RecordStop records an orderly stop. That covers the positions of reads and commits too.
func (t *Tracker) RecordStop() {
	stop := t.opts.Env.Now().Add(stopMargin)
	t.record.extend(base.ComposeTS(stop.UnixMilli(), 0), t.opts.Dir.Write)
}

// OutageEnd returns the end of the outage in which a mark lies, or 0 if it lies in none. If decided
// is false, the caller must ask again later.
func (t *Tracker) OutageEnd(ctx context.Context, mark uint64) (end uint64, decided bool, err error) {
	// Disks go back only while their store is stopped. So the first response has every outage that
	// matters, and only a mark in one of them needs a newer response.
	s := t.state.Load()
	if s.lastSync.IsZero() || s.outageEnd(mark) != 0 {
		if s, err = t.sync(ctx, maxAge); err != nil {
			return 0, false, fmt.Errorf("get the cluster's outages from the scheduler: %w", err)
		}
	}

	end = s.outageEnd(mark)
	if end != 0 && s.lastSync.Sub(s.firstSync).Abs() < reportsDelay {
		return 0, false, nil
	}
	return end, true, nil
}

// sync calls the scheduler, unless its last response is younger than age.
func (t *Tracker) sync(ctx context.Context, age time.Duration) (*state, error) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	select {
	case t.syncing <- struct{}{}:
		defer func() { <-t.syncing }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	s := *t.state.Load()
	if t.opts.Env.Now().Sub(s.lastSync).Abs() < age {
		return &s, nil
	}

	req := &schedulerpb.SyncOutagesRequest{RunningSince: s.runningSince}
	if s.runningSince == 0 {
		req.Previous = t.previous
	}
	resp, err := t.opts.Sync(ctx, req)
	if err != nil {
		return nil, err
	}

	s.lastSync = t.opts.Env.Now()
	if resp != nil { // a scheduler of an earlier release changes nothing
		s.outages = resp.Outages.GetList()
		if s.runningSince == 0 {
			// The scheduler has the previous run now, so the file is free for this one.
			s.runningSince, s.firstSync = resp.RunningSince, s.lastSync
			t.record.begin(s.runningSince)
		}
	}
	t.state.Store(&s)
	return &s, nil
}
