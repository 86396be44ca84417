package waitgraph

import "time"

// transaction is a vertex of a search.
type transaction struct {
	waits  []*edge // that the search has yet to follow
	onPath bool
	depth  int // the length of the path when the search came here
}

// search looks for cycles among the edges that are not suspects, depth first. It follows each edge
// once. A cycle that it misses shares a transaction with one that it has found, and the end of that
// one leads to another search.
func (g *Graph) search(now time.Time) {
	waiters := map[uint64]*transaction{}
	var roots []*transaction
	for _, s := range g.stores {
		for _, e := range s.edges {
			if e.cycle != nil {
				continue
			}
			t := waiters[e.waiter]
			if t == nil {
				t = new(transaction)
				waiters[e.waiter], roots = t, append(roots, t)
			}
			t.waits = append(t.waits, e)
		}
	}
	var path []*edge
	for _, t := range roots {
		for t.onPath, t.depth = true, 0; len(t.waits) > 0 || len(path) > 0; {
			if len(t.waits) == 0 {
				t.onPath = false
				t, path = waiters[path[len(path)-1].waiter], path[:len(path)-1]
				continue
			}
			e := t.waits[0]
			t.waits = t.waits[1:]
			switch holder := waiters[e.holder]; {
			case holder == nil:
			case holder.onPath:
				g.suspect(now, append(path, e)[holder.depth:])
			default:
				t, path = holder, append(path, e)
				t.onPath, t.depth = true, len(path)
			}
		}
		t.onPath = false
	}
}
