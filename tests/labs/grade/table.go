package main

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"unicode"

	"github.com/flotillakv/flotilla/tests/labs/judge"
)

// table prints a report for people, row by row.
type table struct {
	out    io.Writer
	report *report
	width  int // of the titles

	mu      sync.Mutex
	ended   map[*row]bool
	printed int
}

func newTable(out io.Writer, r *report) *table {
	t := &table{out: out, report: r, ended: map[*row]bool{}}
	for _, s := range r.Steps {
		t.width = max(t.width, len(s.Title))
	}
	return t
}

// printf replaces control characters, which a solution's text could send to the terminal.
func (t *table) printf(format string, args ...any) {
	fmt.Fprint(t.out, strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return unicode.ReplacementChar
		}
		return r
	}, fmt.Sprintf(format, args...)))
}

// add takes a step that has ended.
func (t *table) add(ended *row) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended[ended] = true
	for ; t.printed < len(t.report.Steps) && t.ended[t.report.Steps[t.printed]]; t.printed++ {
		s := t.report.Steps[t.printed]
		outcome := s.outcome()
		if s.HandedOut {
			outcome += " (handed out solved)"
		}
		t.printf("%-5s %-*s %2d/%-2d %s\n", s.ID, t.width, s.Title, s.Earned, s.Points, outcome)
		for _, note := range s.Notes {
			t.printf("        %s\n", note)
		}
	}
}

func (r *row) outcome() string {
	switch {
	case r.Verdict == judge.Passed && r.Repeated > 0:
		return fmt.Sprintf("passed %s in %.1fs; %s too slow and repeated", count(r.Runs, "run"), r.Seconds, count(r.Repeated, "attempt"))
	case r.Verdict == judge.Passed:
		return fmt.Sprintf("passed %s in %.1fs", count(r.Runs, "run"), r.Seconds)
	case r.Verdict == judge.Unwritten || r.Seed == 0:
		return string(r.Verdict)
	default:
		return fmt.Sprintf("%s with seed %d", strings.ToUpper(string(r.Verdict)), r.Seed)
	}
}

// finish explains the first step that did not pass, gives the reasons of the others, and prints the sum.
func (t *table) finish(storyWasTold bool) {
	first, said := true, map[string]bool{}
	for _, s := range t.report.Steps {
		if len(s.Borrows) > 0 && s.Verdict != borrowed && !said[s.Lab] {
			said[s.Lab] = true
			t.printf("note: %s\n", borrowing(s.Lab, s.Borrows))
		}
	}
	for _, s := range t.report.Steps {
		if s.Verdict == judge.Passed || !first && s.Verdict == judge.Unwritten || s.Seed == 0 && said[s.Reason] {
			continue
		}
		text := s.Reason
		if first && !storyWasTold {
			text = s.explanation
		}
		t.printf("\n--- %s %s\n%s\n", s.ID, s.Title, text)
		if s.StoryFile != "" {
			t.printf("story:  %s\n", s.StoryFile)
		}
		if s.Replay != "" && s.Verdict != judge.Unwritten {
			t.printf("replay: %s\n", s.Replay)
		}
		if s.draw != "" && s.Verdict != judge.Unwritten {
			t.printf("draw:   %s\n", s.draw)
		}
		first, said[s.Reason] = false, true
	}
	t.printf("\n%d of %s\n", t.report.Earned, count(t.report.Points, "point"))
}

func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}
