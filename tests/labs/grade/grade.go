package main

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/judge/timeline"
)

// The verdicts that a step can get without a run.
const (
	broken   judge.Verdict = "does not build"
	borrowed judge.Verdict = "borrowed"
)

// grade runs the steps, and prints each row of the table once the rows above it are known.
func (o *options) grade(ctx context.Context, labs []judge.Outline, out io.Writer) (*report, error) {
	scratch, err := os.MkdirTemp("", "grade-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(scratch)
	src, err := o.findSources(scratch)
	if err != nil {
		return nil, err
	}

	r := newReport(labs)
	r.discount(o.solved)
	t := newTable(out, r)
	drawn := &drawnStep{report: r}
	var group errgroup.Group
	group.SetLimit(int(min(o.parallel, uint(len(r.Steps)))))
	next := 0
	for _, lab := range labs {
		borrows := src.borrows(lab)
		build := sync.OnceValues(func() (string, error) { return src.build(ctx, lab.Name) })
		for range lab.Steps {
			row := r.Steps[next]
			next++
			group.Go(func() error {
				if row.Borrows = borrows; o.strict && len(borrows) > 0 {
					row.Result = judge.Result{Verdict: borrowed, Reason: borrowing(lab.Name, borrows)}
				} else if binary, err := build(); errors.Is(err, errMachine) && ctx.Err() == nil {
					return err
				} else if err != nil {
					row.Result = judge.Result{Verdict: broken, Reason: err.Error()}
				} else {
					var recording *timeline.Recording
					row.Result, recording = o.runStep(ctx, binary, row.ID, out)
					drawn.offer(row, recording)
				}
				if ctx.Err() != nil {
					return errors.New("interrupted; no grade was written")
				}
				defer t.add(row)
				return o.settle(row)
			})
		}
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	r.sum()
	t.finish(o.verbose)
	if o.timeline {
		return r, o.writeTimeline(drawn, t)
	}
	if o.verbose {
		return r, nil
	}
	return r, r.write(o.results)
}
