package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/tests/measure"
)

// turn is what one side did with values of one size.
type turn struct {
	Side        string   `json:"side"`
	ValueSize   int      `json:"value_size"`
	Connections int      `json:"connections"`
	Full        *stretch `json:"full,omitempty"`
	Control     *control `json:"control,omitempty"`
	Half        *stretch `json:"half,omitempty"`
	Keys        int      `json:"keys"` // at the end
	Checked     int      `json:"read_back"`
	Warnings    []string `json:"warnings,omitempty"`
	Error       string   `json:"error,omitempty"`
}

func (t turn) String() string { return fmt.Sprintf("%s, %d bytes", t.Side, t.ValueSize) }

// stretch is a load that does not change.
type stretch struct {
	Offered float64  `json:"offered_per_second,omitempty"` // 0: as much as is answered
	Minutes []minute `json:"minutes"`
	Whole   minute   `json:"whole"`
}

// turn starts a side, fills it and removes what it leaves.
func (f filling) turn(ctx context.Context, t *turn) (err error) {
	dir := filepath.Join(f.dir, fmt.Sprintf("%s-%d", t.Side, t.ValueSize))
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	s, err := f.start(ctx, t.Side, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	return f.fill(ctx, s, t)
}

func (f filling) start(ctx context.Context, name, dir string) (side, error) {
	const etcdHistory = time.Minute
	switch {
	case name == "etcd" && f.production:
		return startSecureEtcd(ctx, dir, etcdHistory)
	case name == "etcd":
		return startEtcd(ctx, dir, etcdHistory)
	case f.production:
		return startNativeSide(ctx, f.binary, dir, name)
	default:
		return startFlotilla(ctx, plan{binary: f.binary, dir: dir}, name, "raw", 1)
	}
}

// fill lets the side answer as fast as it can, then at half of that rate.
func (f filling) fill(ctx context.Context, s side, t *turn) (err error) {
	if err := s.tune(ctx, load{op: "put", inFlight: f.inFlight, keys: 10_000, valueSize: t.ValueSize, duration: time.Second}); err != nil {
		return fmt.Errorf("tune: %w", err)
	}
	t.Connections = s.connections()
	noise() // made now, not under the clock
	writers := f.writers(t.ValueSize)
	if t.Full, err = f.stretch(ctx, s, writers, 0, t.String()+", full rate"); err != nil {
		return err
	}
	if f.control && t.Side != "etcd" {
		if t.Control, err = f.againstEmpty(ctx, s, writers, t); err != nil {
			return fmt.Errorf("against an empty cluster: %w", err)
		}
	}
	if f.half && t.Side != "etcd" {
		if t.Half, err = f.stretch(ctx, s, writers, t.Full.Whole.Rate/2, t.String()+", half of it"); err != nil {
			return err
		}
	}
	for _, w := range writers {
		t.Keys += len(w.versions)
	}
	t.Checked, err = readBackSome(ctx, s, writers)
	return err
}

func (f filling) writers(valueSize int) []*writer {
	writers := make([]*writer, f.inFlight)
	for i := range writers {
		writers[i] = newWriter(i, f.inFlight, f.keys(valueSize)/f.inFlight, valueSize)
	}
	return writers
}

// stretch lets all writers put, and takes down each minute.
func (f filling) stretch(ctx context.Context, s side, writers []*writer, rate float64, title string) (*stretch, error) {
	ctx, stop := context.WithCancelCause(ctx)
	var probe sync.WaitGroup
	defer probe.Wait()
	defer stop(nil)
	m, err := newMonitor(s, f.dir, pairSize(writers[0].valueSize))
	if err != nil {
		return nil, err
	}
	probe.Go(func() { stop(probeDisk(ctx, f.dir, m.diskStalled)) })
	begin, done := m.begin.at, make(chan error, 1)
	end := begin.Add(f.duration)
	p := &measure.Pace{Begin: begin, End: end, Rate: rate}
	go func() { done <- measure.Each(writers, func(w *writer) error { return w.run(ctx, s, p, m) }) }()

	result := &stretch{Offered: rate, Whole: newMinute()}
	tick := time.NewTicker(f.minute / 60)
	defer tick.Stop()
	for border, running := begin.Add(f.minute), true; running; {
		select {
		case now := <-tick.C:
			if err := errors.Join(m.sample(), f.checkReserve()); err != nil {
				stop(err)
			} else if now.After(end.Add(time.Minute)) {
				stop(errors.New("puts that began in time have no answer a minute after the end"))
			}
			if now.Before(border) || end.Sub(border) < f.minute/2 { // the last one is longer or shorter
				continue
			}
			border = border.Add(f.minute)
		case err = <-done:
			running = false
		}
		last, failed := m.take()
		if failed != nil {
			stop(failed) // the writers say so
			continue
		}
		result.Minutes = append(result.Minutes, last)
		result.Whole.add(last)
		fmt.Fprintf(f.progress, "%s, minute %d: %v\n", title, len(result.Minutes), last)
	}
	if len(result.Minutes) == 0 {
		return nil, cmp.Or(err, context.Cause(ctx))
	}
	result.Whole.finish(m.pairSize)
	return result, cmp.Or(err, context.Cause(ctx))
}
