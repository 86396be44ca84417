package workers

import (
	"iter"
	"time"
)

// Group is commands that are served together, under one time limit.
type Group interface {
	Size() (timeout time.Duration, commands int)
}

// Runs cuts groups into the shares of single workers. The groups of a run have the same time limit,
// and together at most so many commands, unless the run has only one group.
func Runs[G Group](groups []G, most int) iter.Seq[[]G] {
	return func(yield func([]G) bool) {
		for rest := groups; len(rest) > 0; {
			timeout, commands := rest[0].Size()
			n := 1
			for ; n < len(rest); n++ {
				next, more := rest[n].Size()
				if commands += more; next != timeout || commands > most {
					break
				}
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}
