package isolation

import (
	"slices"
)

// A graph holds the dependencies between transactions. Each transaction has two nodes, its
// start and its commit, and an edge means "happened before". An anti-dependency leads from
// a start to a commit, and every other dependency from a commit to a start. No path can
// take two anti-dependencies in a row, so the cycles of this graph are exactly those that
// snapshot isolation forbids.
//
// Locks move the ends of some edges to a commit. A pessimistic transaction locks a key after its
// start, so what it overwrites or reads with a lock precedes only its commit. A read that protects
// its key stays true until the reader's commit, so write skew among such reads is a cycle too.
//
// Further nodes stand for moments of real time. They form a chain, so that the order of n
// transactions needs O(n) edges.
type graph struct {
	h     History
	edges [][]edge // by the node that they leave
}

type edge struct {
	from, to int
	kind     edgeKind
	key      Bytes
}

type edgeKind uint8

const (
	within   edgeKind = 1 << iota // from a transaction's start to its commit
	ww                            // write dependency: the second appended after the first
	wr                            // read dependency: the second read the append of the first
	rw                            // anti-dependency: the first did not see the append of the second
	guarded                       // an anti-dependency of a read that protects its key
	process                       // one client ran the first and then the second
	realtime                      // the first ended before the second began
	serial                        // from a commit back to its start, as if the two were one moment
)

func startOf(txn int) int  { return 2 * txn }
func commitOf(txn int) int { return 2*txn + 1 }
func txnOf(node int) int   { return node / 2 }

func (g *graph) isMoment(node int) bool { return txnOf(node) >= len(g.h) }

func newGraph(h History) *graph {
	g := &graph{h: h, edges: make([][]edge, 2*len(h))}
	for i := range h {
		g.link(startOf(i), commitOf(i), within, "")
		g.link(commitOf(i), startOf(i), serial, "")
	}
	return g
}

func (g *graph) link(from, to int, kind edgeKind, key Bytes) {
	g.edges[from] = append(g.edges[from], edge{from, to, kind, key})
}

// depend adds a dependency between two transactions. It ignores -1, which stands for none.
func (g *graph) depend(first, second int, kind edgeKind, key Bytes) {
	switch {
	case first < 0 || second < 0 || first == second:
	case kind == guarded || kind == ww && g.h[second].Pessimistic:
		g.link(commitOf(first), commitOf(second), kind, key)
	case kind == rw:
		g.link(startOf(first), commitOf(second), kind, key)
	default:
		g.link(commitOf(first), startOf(second), kind, key)
	}
}

// maxUnread limits the appends to one key that get dependencies although no read returned
// them. Each needs an edge from every read of the longest list.
const maxUnread = 8

// addDependencies adds what one key shows about the transactions that took effect.
func (l *lists) addDependencies(g *graph, k *list) {
	writer := func(element Bytes) int {
		if w, ok := k.origin[element]; ok && l.effective[w.txn] {
			return w.txn
		}
		return -1
	}
	writers, read := []int{-1}, map[Bytes]bool{} // writers[n] made the list of length n
	for _, element := range elements(k.longest) {
		if read[element] {
			return // with a duplicate, the list shows no order
		}
		g.depend(writers[len(writers)-1], writer(element), ww, k.key)
		writers, read[element] = append(writers, writer(element)), true
	}
	var unread []int // their appends come after the longest list
	for _, element := range k.appended {
		if w := writer(element); w >= 0 && !read[element] && len(unread) < maxUnread {
			g.depend(writers[len(writers)-1], w, ww, k.key)
			unread = append(unread, w)
		}
	}
	for _, r := range k.reads {
		if !l.effective[r.txn] || !beginsWith(k.longest, r.value) {
			continue
		}
		n, missed := length(r.value), unread
		if !r.later {
			g.depend(writers[n], r.txn, wr, k.key)
		} else if writers[n] >= 0 && writers[n] != r.txn {
			g.link(commitOf(writers[n]), commitOf(r.txn), wr, k.key)
		}
		if n+1 < len(writers) {
			missed = writers[n+1 : n+2]
		}
		kind := rw
		if r.protects && g.h[r.txn].writes() {
			kind = guarded
		}
		for _, w := range missed {
			g.depend(r.txn, w, kind, k.key)
		}
	}
}

// addOrders adds the order of each client's transactions, and the order in real time. An
// unknown outcome has no end, and a read at an earlier time has no place in either order.
func (g *graph) addOrders(effective []bool) {
	counts := func(t *Txn) bool { return t.Outcome == Committed && !t.Past }
	ended, first := g.h.byEnd(counts), len(g.edges)
	g.edges = slices.Concat(g.edges, make([][]edge, len(ended)))
	for n, i := range ended {
		g.link(commitOf(i), first+n, realtime, "")
		if n > 0 {
			g.link(first+n-1, first+n, realtime, "")
		}
	}
	for i, before := range g.h.predecessors(counts) {
		if !effective[i] || g.h[i].Past {
			continue
		}
		g.depend(before, i, process, "")
		if n := g.h.endedBefore(ended, i); n > 0 {
			g.link(first+n-1, startOf(i), realtime, "")
		}
	}
}

// components returns the strongly connected components with more than one node, over the
// edges of the given kinds. Each is sorted. The algorithm is Tarjan's.
func (g *graph) components(kinds edgeKind) (all [][]int) {
	var stack []int
	done := len(g.edges) + 1
	place := make([]int, len(g.edges)) // on the stack, from 1; 0 before the visit, and done after it
	var visit func(node int) int
	visit = func(node int) int { // returns the lowest place that node reaches
		if place[node] != 0 {
			return place[node]
		}
		stack = append(stack, node)
		place[node] = len(stack)
		low := place[node]
		for _, e := range g.edges[node] {
			if e.kind&kinds != 0 {
				low = min(low, visit(e.to))
			}
		}
		if low < place[node] {
			return low
		}
		members := stack[low-1:]
		stack = stack[:low-1]
		for _, m := range members {
			place[m] = done
		}
		if len(members) > 1 {
			all = append(all, slices.Sorted(slices.Values(members)))
		}
		return done
	}
	for node := range g.edges {
		visit(node)
	}
	return all
}
