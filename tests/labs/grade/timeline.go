package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/judge/timeline"
)

// drawnStep chooses the step whose last run is drawn: the first that failed, or else the last that
// passed, or else the first that is not written.
type drawnStep struct {
	report *report

	mu        sync.Mutex
	row       *row
	recording *timeline.Recording
}

// offer takes a step that has run. The recording is nil unless a timeline was asked for.
func (d *drawnStep) offer(r *row, recording *timeline.Recording) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.row == nil || slices.Compare(d.rank(r), d.rank(d.row)) < 0 {
		d.row, d.recording = r, recording
	}
}

// rank is lowest for the step to draw.
func (d *drawnStep) rank(r *row) []int {
	place := slices.Index(d.report.Steps, r)
	switch r.Verdict {
	case judge.Passed:
		return []int{1, -place}
	case judge.Unwritten:
		return []int{2, place}
	}
	return []int{0, place}
}

// writeTimeline writes the page, and prints its path.
func (o *options) writeTimeline(d *drawnStep, t *table) error {
	r := d.row
	if r == nil {
		t.printf("no step has run, so there is no timeline\n")
		return nil
	}
	var page bytes.Buffer
	err := d.recording.WritePage(&page, timeline.Caption{
		Title: r.ID + " " + r.Title, Outcome: fmt.Sprintf("Seed %d: %s", r.Seed, r.Verdict), Reason: r.Reason, Command: o.command(r, "TIMELINE"),
	})
	if err != nil {
		return err
	}
	file := filepath.Join(o.results, "timeline-"+r.ID+".html")
	if err := os.WriteFile(file, page.Bytes(), 0o644); err != nil {
		return err
	}
	t.printf("open the timeline of step %s, seed %d, in a browser: %s\n", r.ID, r.Seed, file)
	return nil
}
