package isolation

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

var (
	seed  = flag.Uint64("seed", 1, "the first seed")
	seeds = flag.Uint64("seeds", 50, "number of random histories of each kind")
)

func TestCorrectDatabaseHasNoAnomaly(t *testing.T) {
	total := 0
	for s := *seed; s < *seed+*seeds; s++ {
		h := simulate(s, 500, noFault)
		cycles, skews := Lists(h)
		if found := append(Exact(h), cycles...); len(found) > 0 {
			t.Fatalf("seed %d: %v", s, found[0])
		}
		total += skews
	}
	if total == 0 {
		t.Error("no history has write skew")
	}
}

func TestPlantedFaultsAreFound(t *testing.T) {
	for _, c := range []struct {
		fault        fault
		exact, lists Anomaly
	}{
		{noConflictCheck, LostUpdate, LostUpdate},
		{readCommitted, FutureRead, GSingle},
		{dirtyRead, AbortedRead, AbortedRead},
		{oldStart, RealTime, GSingle + "-realtime"},
		{lostCommit, StaleRead, LostUpdate},
		{halfCommit, StaleRead, GSingle},
		{halfUnknown, NoCommitTime, GSingle},
		{failedCommits, AbortedRead, AbortedRead},
		{ownWritesHidden, Internal, Internal},
		{locksAreLost, Unprotected, LostUpdate},
		{locksReadOld, StaleRead, LostUpdate},
		{rangeSkips, StaleRead, ""}, // Lists does not look at keys that a range omits
		{phantoms, Unprotected, ""},
	} {
		h := simulate(*seed, 5000, c.fault)
		cycles, _ := Lists(h)
		exact, lists := anomalies(Exact(h)), anomalies(cycles)
		t.Logf("%s: Exact reports %v, Lists %v", c.fault, exact, lists)
		if !slices.Contains(exact, string(c.exact)) || (c.lists != "" && !slices.Contains(lists, string(c.lists))) {
			t.Errorf("seed %d, %s: want %s and %s", *seed, c.fault, c.exact, c.lists)
		}
	}
}

// TestUnknownOutcomesAgainstSearch compares Exact with a search through all outcomes and
// commit times, on small histories with arbitrary reads. Exact may accept too much only if
// there are several unknown outcomes and one of them deletes.
func TestUnknownOutcomesAgainstSearch(t *testing.T) {
	valid, invalid, missed := 0, 0, 0
	for s := *seed; s < *seed+*seeds*100; s++ {
		h, unknown, deletes := arbitrary(rand.New(rand.NewPCG(s, 1)))
		switch found, explained := Exact(h), explainable(h); {
		case explained && len(found) == 0:
			valid++
		case !explained && len(found) > 0:
			invalid++
		case !explained && unknown > 1 && deletes:
			missed++
		default:
			var text strings.Builder
			_ = h.Write(&text) // a Builder cannot fail
			t.Fatalf("seed %d: the search finds an explanation: %v; Exact reports %v\n%s", s, explained, found, &text)
		}
	}
	if t.Logf("%d valid, %d invalid, %d missed", valid, invalid, missed); valid == 0 || invalid == 0 {
		t.Error("the histories are one-sided")
	}
}

// arbitrary returns three writers and three readers of two keys. It also returns the number
// of unknown outcomes, and reports whether one of them deletes.
func arbitrary(r *rand.Rand) (h History, unknown int, deletes bool) {
	times, keys := r.Perm(8), []Bytes{"x", "y"}
	values := map[Bytes][]Bytes{"x": {""}, "y": {""}}
	for i := range 3 {
		t := Txn{Client: i, Outcome: Unknown, Start: uint64(1 + times[i])}
		if r.IntN(2) == 0 {
			t.Outcome, t.Commit = Committed, t.Start+1+r.Uint64N(2)
		} else {
			unknown++
		}
		for _, k := range r.Perm(2)[:1+r.IntN(2)] {
			op := Op{Kind: Put, Key: keys[k], Value: Bytes(fmt.Sprint(i))}
			if r.IntN(3) == 0 {
				op.Kind, op.Value, deletes = Delete, "", deletes || t.Outcome == Unknown
			}
			t.Ops, values[op.Key] = append(t.Ops, op), append(values[op.Key], op.Value)
		}
		h = append(h, t)
	}
	for i := range 3 {
		key := keys[r.IntN(2)]
		get := Op{Kind: Get, Key: key, Value: values[key][r.IntN(len(values[key]))]}
		h = append(h, Txn{Client: 3 + i, Outcome: Committed, Past: true, Start: 3 + r.Uint64N(8), Ops: []Op{get}})
	}
	return h, unknown, deletes
}

// explainable reports whether some definite outcomes make a history of arbitrary correct.
func explainable(h History) bool {
	i := slices.IndexFunc(h, func(t Txn) bool { return t.Outcome == Unknown })
	if i < 0 {
		return obeysDefinition(h)
	}
	h = slices.Clone(h)
	for h[i].Outcome = Failed; !explainable(h); {
		if h[i].Outcome, h[i].Commit = Committed, max(h[i].Commit, h[i].Start)+1; h[i].Commit > 11 {
			return false
		}
	}
	return true
}

// obeysDefinition compares every operation with every committed write.
func obeysDefinition(h History) bool {
	for i, t := range h {
		for _, op := range t.Ops {
			var newest stored
			for j, w := range h {
				for _, wrote := range w.Ops {
					if i == j || w.Commit == 0 || wrote.Key != op.Key {
						continue
					}
					if t.Start < w.Commit && w.Start < t.Commit {
						return false
					}
					if w.Commit <= t.Start && w.Commit > newest.commit {
						newest = stored{w.Commit, wrote.Value}
					}
				}
			}
			if op.Kind == Get && op.Value != newest.value {
				return false
			}
		}
	}
	return true
}

// BenchmarkChecks shows how the time grows with the history, with and without anomalies.
func BenchmarkChecks(b *testing.B) {
	for _, f := range []fault{noFault, oldStart} {
		for _, n := range []int{5000, 50000} {
			h := simulate(*seed, n, f)
			b.Run(fmt.Sprintf("%s/%d/exact", f, n), func(b *testing.B) {
				for b.Loop() {
					Exact(h)
				}
			})
			b.Run(fmt.Sprintf("%s/%d/lists", f, n), func(b *testing.B) {
				for b.Loop() {
					Lists(h)
				}
			})
		}
	}
}
