package isolation

import (
	"container/heap"
	"fmt"
	"slices"
	"strings"
)

// anomalies reports one cycle for each component of the graph, and counts the groups of
// transactions that have only write skew. It adds kinds of edges one by one, so that it
// finds the cycles that assume least first.
func (g *graph) anomalies() (found []Finding, skews int) {
	const data = within | ww | wr | rw | guarded
	reported := make([]bool, len(g.edges))
	fresh := func(members []int) bool {
		return !slices.ContainsFunc(members, func(n int) bool { return reported[n] })
	}
	if len(g.components(data|process|realtime)) > 0 {
		for _, order := range []edgeKind{0, process, process | realtime} {
			for _, kinds := range []edgeKind{within | ww, within | ww | wr, data} {
				for _, members := range g.components(kinds | order) {
					if !fresh(members) {
						continue
					}
					cycle := g.shortCycle(members, kinds|order)
					for _, e := range cycle {
						reported[e.from] = !g.isMoment(e.from)
					}
					found = append(found, g.explain(cycle))
				}
			}
		}
	}
	for _, members := range g.components(data | serial) {
		if len(members) > 2 && fresh(members) { // two nodes are one transaction
			skews++
		}
	}
	return found, skews
}

// maxSearches limits the nodes of a component from which shortCycle searches.
const maxSearches = 16

// shortCycle returns a cycle of a component, with few anti-dependencies and few transactions.
func (g *graph) shortCycle(members []int, kinds edgeKind) (best []edge) {
	least := 0
	for _, node := range members[:min(len(members), maxSearches)] {
		if g.isMoment(node) {
			break
		}
		if cycle, cost := g.cheapestCycle(node, members, kinds); best == nil || cost < least {
			best, least = cycle, cost
		}
	}
	return best
}

// cheapestCycle returns the cheapest cycle through origin. The algorithm is Dijkstra's.
func (g *graph) cheapestCycle(origin int, members []int, kinds edgeKind) (cycle []edge, cost int) {
	reachedBy, queue := map[int]edge{}, &paths{}
	for node := origin; ; {
		for _, e := range g.edges[node] {
			if _, member := slices.BinarySearch(members, e.to); member && e.kind&kinds != 0 {
				heap.Push(queue, path{e, cost + g.cost(e)})
			}
		}
		for reached := true; reached; { // the queue cannot run empty, because a path leads back to origin
			p := heap.Pop(queue).(path)
			if _, reached = reachedBy[p.last.to]; !reached {
				node, cost, reachedBy[p.last.to] = p.last.to, p.cost, p.last
			}
		}
		if node == origin {
			break
		}
	}
	for node := origin; len(cycle) == 0 || node != origin; node = reachedBy[node].from {
		cycle = append(cycle, reachedBy[node])
	}
	slices.Reverse(cycle)
	return cycle, cost
}

func (g *graph) cost(e edge) int {
	switch {
	case e.kind == rw || e.kind == guarded:
		return len(g.edges) // more than any path without one
	case e.kind == within || g.isMoment(e.from):
		return 0
	}
	return 1
}

type path struct {
	last edge
	cost int
}

// paths is a heap with the cheapest path first.
type paths []path

func (p paths) Len() int           { return len(p) }
func (p paths) Less(i, j int) bool { return p[i].cost < p[j].cost }
func (p paths) Swap(i, j int)      { p[i], p[j] = p[j], p[i] }
func (p *paths) Push(x any)        { *p = append(*p, x.(path)) }
func (p *paths) Pop() any {
	last := (*p)[len(*p)-1]
	*p = (*p)[:len(*p)-1]
	return last
}

// explain names a cycle that begins at a transaction, and describes its edges.
func (g *graph) explain(cycle []edge) Finding {
	var steps []string
	count, from := map[edgeKind]int{}, Name(txnOf(cycle[0].from))
	for _, e := range cycle {
		if e.kind == within || g.isMoment(e.to) {
			continue
		}
		to := Name(txnOf(e.to))
		steps = append(steps, from+" "+e.relation(to))
		count[e.kind]++
		from = to
	}
	name := G0
	switch {
	case count[guarded] > 0 && count[guarded]+count[rw] > 1:
		name = G2Protected
	case count[rw] > 1:
		name = GNonadjacent
	case count[rw]+count[guarded] == 1:
		name = GSingle
	case count[wr] > 0:
		name = G1c
	}
	switch {
	case count[realtime] > 0:
		name += "-realtime"
	case count[process] > 0:
		name += "-process"
	}
	return Finding{name, strings.Join(steps, "; ")}
}

// relation returns what the first transaction of an edge did, given the name of the second.
func (e edge) relation(second string) string {
	switch e.kind {
	case ww:
		return fmt.Sprintf("appended to %q before %s did", e.key, second)
	case wr:
		return fmt.Sprintf("appended to %q what %s read", e.key, second)
	case rw:
		return fmt.Sprintf("read %q without the append of %s", e.key, second)
	case guarded:
		return fmt.Sprintf("read and protected %q without the append of %s", e.key, second)
	case process:
		return fmt.Sprintf("ran before %s on the same client", second)
	}
	return fmt.Sprintf("ended before %s began", second)
}
