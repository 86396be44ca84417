package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/tests/labs/judge"
)

const (
	jsonFile  = "grade.json"
	junitFile = "junit.xml"
)

// report is the content of grade.json.
type report struct {
	Earned int    `json:"earned"`
	Points int    `json:"points"`
	Steps  []*row `json:"steps"`
}

// row is the grade of one step.
type row struct {
	Lab string `json:"lab"`
	judge.Heading
	Earned int `json:"earned"`
	judge.Result
	HandedOut bool     `json:"handed_out,omitempty"`
	Borrows   []string `json:"borrows,omitempty"`
	Replay    string   `json:"replay,omitempty"`
	StoryFile string   `json:"story_file,omitempty"`

	explanation string
	draw        string // the command that writes the timeline
}

func newReport(labs []judge.Outline) *report {
	r := &report{}
	for _, lab := range labs {
		for _, step := range lab.Steps {
			r.Steps = append(r.Steps, &row{Lab: lab.Name, Heading: step})
		}
	}
	return r
}

// settle gives a step its points, or its replay command and its story's file.
func (o *options) settle(r *row) error {
	if r.Verdict == judge.Passed {
		r.Earned = r.Points
		return nil
	}
	story := r.Story
	r.explanation, r.Story = r.Explain(), nil
	if r.Seed == 0 { // it did not run
		return nil
	}
	r.Replay = o.command(r, "VERBOSE")
	if !o.timeline {
		r.draw = o.command(r, "TIMELINE")
	}
	if o.replays() || r.Verdict == judge.Unwritten || len(story) == 0 {
		return nil
	}
	r.StoryFile = filepath.Join(o.results, "story-"+r.ID+".txt")
	return os.WriteFile(r.StoryFile, fmt.Appendf(nil, "%s\n%s\n%s\n", r.Replay, strings.Join(story, "\n"), r.Reason), 0o644)
}

// command returns the command that repeats the last run of a step, with one of make's variables set.
func (o *options) command(r *row, variable string) string {
	command := fmt.Sprintf("make lab%s SEED=%d %s=1", r.ID, r.Seed, variable)
	if o.submission != "" {
		command += " SUBMISSION='" + strings.ReplaceAll(o.submission, "'", `'\''`) + "'"
	}
	return command
}

func (r *report) sum() {
	for _, s := range r.Steps {
		r.Earned, r.Points = r.Earned+s.Earned, r.Points+s.Points
	}
}

func (r *report) exitCode() int {
	code := exitPassed
	for _, s := range r.Steps {
		if s.Verdict == judge.TooSlow {
			code = exitTooSlow
		} else if s.Verdict != judge.Passed {
			return exitFailed
		}
	}
	return code
}

func (r *report) write(dir string) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	junit, err := r.junit()
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, jsonFile), append(data, '\n'), 0o644), os.WriteFile(filepath.Join(dir, junitFile), junit, 0o644))
}

// prepareResults creates the directory, and removes an earlier grade, which a reader could take for
// this one. A replay removes nothing.
func (o *options) prepareResults() error {
	if o.verbose && !o.timeline {
		return nil
	}
	dir := o.results
	err := os.MkdirAll(dir, 0o755)
	stories, _ := fs.Glob(os.DirFS(dir), "story-*.txt") // the patterns are valid
	timelines, _ := fs.Glob(os.DirFS(dir), "timeline-*.html")
	for _, name := range slices.Concat(stories, timelines, []string{jsonFile, junitFile}) {
		if err == nil && !o.replays() {
			err = os.RemoveAll(filepath.Join(dir, name))
		}
	}
	if err != nil {
		return fmt.Errorf("the results need a directory that can be written: %w", err)
	}
	return nil
}
