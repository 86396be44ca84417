package judge

import (
	"fmt"
	"strings"
)

// Verdict is the outcome of a step. Only Passed earns points.
type Verdict string

// The verdicts.
const (
	Passed    Verdict = "passed"
	Failed    Verdict = "failed"
	Unwritten Verdict = "not written" // the step reached a gap
	TooSlow   Verdict = "too slow"    // every attempt of a run ended in T.Slowf
)

// Result is what a step found.
type Result struct {
	Verdict  Verdict `json:"verdict"`
	Runs     int     `json:"runs_passed"`
	Repeated int     `json:"runs_repeated"` // because they were too slow
	Seconds  float64 `json:"seconds"`

	// The rest describes the last run.
	Seed   uint64   `json:"seed"`
	Reason string   `json:"reason,omitempty"`
	Notes  []string `json:"notes,omitempty"`
	Story  []string `json:"story,omitempty"` // unless the run passed

	runaway bool // the run has not ended
}

// shownLines is how much of a story Explain returns.
const shownLines = 40

// Explain returns the end of the story with its repetitions folded, and then the reason.
func (r Result) Explain() string {
	var b strings.Builder
	if r.Verdict != Unwritten && len(r.Story) > 0 {
		story := fold(r.Story)
		from := max(0, len(story)-shownLines)
		if from > 0 {
			fmt.Fprintf(&b, "the story of seed %d ends so:\n", r.Seed)
		} else {
			fmt.Fprintf(&b, "the story of seed %d:\n", r.Seed)
		}
		for _, line := range story[from:] {
			fmt.Fprintf(&b, "  | %s\n", line)
		}
	}
	return b.String() + r.Reason
}
