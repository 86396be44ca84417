package claims

import (
	"slices"
	"sync/atomic"
)

// Generation counts the raw writes in progress that began between two claims.
//
// Raw writes take no latches. A put that was admitted just before a claim may still wait for Raft
// when the restore's batch finds its key absent, and the batch would then replace it. So a raw batch
// is accepted only when the generations before its claim have no writes left.
type Generation struct{ writes atomic.Int64 }

// BeginRaw counts a raw write or a group of them. It must precede the check of their keys.
func (t *Table) BeginRaw() *Generation {
	for {
		g := t.generation.Load()
		g.writes.Add(1)
		if t.generation.Load() == g {
			return g
		}
		g.Done() // nextGeneration may have found it idle, and forgotten it
	}
}

// Done is called when the write gets its response.
func (g *Generation) Done() { g.writes.Add(-1) }

func (g *Generation) idle() bool { return g.writes.Load() == 0 }

// nextGeneration begins a generation, and returns the earlier ones that have writes. REQUIRES: t.mu.
func (t *Table) nextGeneration() []*Generation {
	t.older = append(t.older, t.generation.Swap(new(Generation)))
	t.older = slices.DeleteFunc(t.older, (*Generation).idle)
	return slices.Clone(t.older)
}
