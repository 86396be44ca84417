package health

import (
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/phrase"
)

// Sentence holds the parts of a summary, so that a caller who knows of more faults can add them
// before the text is written. A copy can be changed without changing the original.
type Sentence struct {
	Healthy bool

	waiting bool // the cluster is starting, and the first clause says for what it waits
	clauses []string
}

// AddFault makes the cluster unhealthy, and names the fault last.
func (s *Sentence) AddFault(fault string) {
	s.Healthy = false
	s.add(fault)
}

// AddFaultFirst is like AddFault for a fault that matters more to applications than the stores' state.
func (s *Sentence) AddFaultFirst(fault string) {
	if s.waiting {
		s.AddFault(fault)
		return
	}
	s.Healthy, s.clauses = false, slices.Concat([]string{fault}, s.clauses)
}

func (s *Sentence) add(clause string) { s.clauses = append(slices.Clip(s.clauses), clause) }

// String returns the summary, which completes the words "the cluster is".
func (s Sentence) String() string {
	text := strings.Join(s.clauses, "; ")
	switch {
	case s.waiting:
		return text
	case s.Healthy:
		return phrase.Healthy + ": " + text
	}
	return phrase.NotWell + ": " + text
}
