package sim_test

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/groups"
	"github.com/flotillakv/flotilla/tests/sim/stores"
)

var (
	tenantFlag  = flag.String("tenant", "groups", "with -seed: who lives in the world, groups, stores, transactions, transactions-in-keyspaces, watches, expiry or scheduler")
	seedFlag    = flag.Uint64("seed", 0, "play this seed and no other")
	keepFlag    = flag.String("keep", "", "with -seed: places of the faults in the plan that happen (1,4,7); - for none, empty for all")
	shrinkFlag  = flag.Int("shrink", 300, "how many runs may be spent on finding a smaller plan that fails")
	bugFlag     = flag.String("bug", "", "with -seed: have the stores do one thing wrong")
	seedsFlag   = flag.Uint64("seeds", 30, "how many seeds to run; 200 is the form of CI, 20000 the long one")
	firstFlag   = flag.Uint64("first", 1, "the first of them")
	secondsFlag = flag.Int("seconds", 60, "simulated seconds of faults in a run")
)

// A run has a small heap and much garbage, so frequent collections would take a third of its time.
func TestMain(m *testing.M) {
	debug.SetGCPercent(1000)
	debug.SetMemoryLimit(1 << 30)
	m.Run()
}

// tenants live in the world, one at a time.
var tenants = []struct {
	name   string
	run    sim.Tenant
	faults []sim.Kind
	enough func(*sim.Tally) bool // for a run to count
	lacks  []sim.Count           // what cannot happen in it
	share  uint64                // percent of -seeds that it runs
	least  uint64                // of each count and fault, in a run of 1000 seeds; a quarter of it from 500 on
}{
	{"groups", groups.Run, groups.Faults, (*sim.Tally).Enough, without(sim.Transactions, sim.RemovedStores, sim.Splits, sim.Merges, sim.Checks, sim.Healed, sim.Ill), 100, 500},
	{"stores", stores.Run, stores.Faults, stores.Enough, without(sim.Transactions, sim.RemovedStores, sim.TornWrites), 100, 500},
	{"transactions", stores.Transactions, stores.Faults, stores.EnoughTransactions,
		without(sim.Terms, sim.RemovedStores, sim.TornWrites, sim.Writes, sim.FollowerReads, sim.RefusedOps, sim.UnknownOps, sim.Healed), 70, 150},
	{"transactions-in-keyspaces", stores.Keyspaces, stores.Faults, stores.EnoughKeyspaces,
		without(sim.Terms, sim.RemovedStores, sim.Deadlocks, sim.DeadlocksAcrossStores, sim.ExpiredPessimisticLocks, sim.WriteSkews), 10, 0},
	{"scheduler", stores.Scheduled, stores.ScheduledFaults, stores.EnoughScheduled,
		without(sim.Transactions, sim.StaleTxnReads, sim.TornWrites, sim.Ill, sim.Healed), 4, 5},
}

// without returns the counts from first to last, and some others.
func without(first, last sim.Count, lacks ...sim.Count) []sim.Count {
	for count := first; count <= last; count++ {
		lacks = append(lacks, count)
	}
	return lacks
}

func tenant(t *testing.T, name string) sim.Tenant {
	t.Helper()
	if name == "optimistic" { // only the corpus has it
		return stores.OptimisticTransactions
	}
	if name == "watches" { // TestWatches runs it
		return stores.Watches
	}
	if name == "expiry" { // TestExpiry runs it
		return stores.Expiry
	}
	for _, tenant := range tenants {
		if tenant.name == name {
			return tenant.run
		}
	}
	t.Fatalf("no tenant %q", name)
	return nil
}

func runOf(seed uint64) sim.Run {
	return sim.Run{Seed: seed, Length: time.Duration(*secondsFlag) * time.Second}
}

// TestSeed plays one seed again and prints its time line:
//
//	go test ./tests/sim -run TestSeed -tenant groups -seed 4711 -v
func TestSeed(t *testing.T) {
	if *seedFlag == 0 {
		t.Skip("no -seed")
	}
	r := runOf(*seedFlag)
	r.Bug, r.Keep = *bugFlag, parsePlaces(t, *keepFlag)
	if testing.Verbose() {
		out := bufio.NewWriter(os.Stdout)
		defer func() { _ = out.Flush() }() // for people
		r.Line = out
	}
	report := tenant(t, *tenantFlag)(r)
	t.Logf("%v\nhash %016x", &report.Tally, report.Hash)
	if report.Err != nil {
		t.Fatal(describe(*tenantFlag, r, report))
	}
}

func parsePlaces(t *testing.T, list string) []int {
	t.Helper()
	if list == "" {
		return nil
	}
	places := []int{}
	for _, word := range strings.Split(strings.Trim(list, "-"), ",") {
		if word == "" {
			continue
		}
		place, err := strconv.Atoi(word)
		if err != nil {
			t.Fatalf("-keep: %v", err)
		}
		places = append(places, place)
	}
	return places
}

// A range may have one thin seed for every four that count, and thinByChance more.
const thinByChance = 4

// TestSeeds runs every tenant under many seeds. A seed in which too little
// happened does not count, and another is run instead.
func TestSeeds(t *testing.T) {
	if *seedFlag != 0 {
		t.Skip("-seed")
	}
	for _, tenant := range tenants {
		t.Run(tenant.name, func(t *testing.T) {
			var sum sim.Tally
			began, thin := time.Now(), uint64(0)
			wanted := (*seedsFlag*tenant.share + 99) / 100
			for first := *firstFlag; sum.Counts[sim.Seeds] < wanted; {
				n := min(wanted-sum.Counts[sim.Seeds], 32)
				for i, report := range several(tenant.run, first, n) {
					failOn(t, tenant.name, runOf(first+uint64(i)), report)
					if !tenant.enough(&report.Tally) {
						thin++
						continue
					}
					sum.Add(&report.Tally)
				}
				first += n
			}
			t.Logf("seeds from %d, %d of them thin, %v: %v", *firstFlag, thin, time.Since(began).Round(time.Millisecond), &sum)
			if thin > wanted/4+thinByChance {
				t.Errorf("%d seeds were thin, of %d", thin, thin+sum.Counts[sim.Seeds])
			}
			// What never happened is not proved.
			for _, count := range []sim.Count{sim.OnePhaseCommits, sim.AsyncCommits, sim.Fallbacks, sim.Upsets, sim.CollectedRows} {
				if wanted >= 10 && sum.Counts[count] == 0 && !slices.Contains(tenant.lacks, count) {
					t.Errorf("%v: none", count)
				}
			}
			// Write skew must appear where reads are not protected, or the seeds could not show it elsewhere.
			for _, count := range append(without(sim.PessimisticLocks, sim.StaleTxnReads), sim.WriteSkews) {
				if wanted >= 50 && sum.Counts[count] == 0 && !slices.Contains(tenant.lacks, count) {
					t.Errorf("%v: none", count)
				}
			}
			// Other seeds could fall short of these numbers by chance.
			if *seedsFlag < 500 || *firstFlag != 1 {
				return
			}
			least := tenant.least
			if *seedsFlag < 1000 {
				least /= 4
			}
			for count := range sim.Watches {
				least := least
				if count == sim.Deadlocks || count == sim.DeadlocksAcrossStores { // only crowded runs have them
					least /= 5
				}
				if sum.Counts[count] < least && !slices.Contains(tenant.lacks, count) {
					t.Errorf("%v: only %d", count, sum.Counts[count])
				}
			}
			for _, kind := range tenant.faults {
				if sum.Faults[kind] < least {
					t.Errorf("%v: only %d", kind, sum.Faults[kind])
				}
			}
		})
	}
}

// several runs n seeds on all cores. It begins none after one has failed.
func several(run sim.Tenant, first, n uint64) []sim.Report {
	reports := make([]sim.Report, n)
	var runs errgroup.Group
	runs.SetLimit(runtime.NumCPU())
	var failed atomic.Bool
	for i := uint64(0); i < n && !failed.Load(); i++ {
		runs.Go(func() error {
			if reports[i] = run(runOf(first + i)); reports[i].Err != nil {
				failed.Store(true)
			}
			return nil
		})
	}
	_ = runs.Wait() // the reports have the errors
	return reports
}

// TestOldCopies sets two of three machines back to older copies of their disks.
func TestOldCopies(t *testing.T) {
	t.Parallel()
	kept, first, last := 0, *firstFlag, *firstFlag+*seedsFlag/6
	if *seedFlag != 0 {
		first, last = *seedFlag, *seedFlag+1
	}
	for seed := first; seed < last; seed++ {
		r := sim.Run{Seed: seed, Length: 5 * time.Second, Line: sim.NewTail(80)}
		report, n := stores.OldCopies(r)
		if report.Err != nil {
			t.Fatal(describe("stores", r, report))
		}
		kept += n
	}
	t.Logf("%d replicas were kept", kept)
}

// TestMissedSplits lets every majority depend on a machine that has missed splits.
func TestMissedSplits(t *testing.T) {
	t.Parallel()
	missed, first, last := 0, *firstFlag, *firstFlag+max(1, *seedsFlag/12)
	if *seedFlag != 0 {
		first, last = *seedFlag, *seedFlag+1
	}
	for seed := first; seed < last; seed++ {
		r := sim.Run{Seed: seed, Length: 5 * time.Second}
		report, n := stores.MissedSplits(r)
		if report.Err != nil {
			tail := sim.NewTail(80)
			r.Line = tail
			stores.MissedSplits(r)
			t.Fatalf("%v\nthe time line ends so:\n%sagain: go test ./tests/sim -run TestMissedSplits -seed %d", report.Err, tail, seed)
		}
		missed += n
	}
	t.Logf("%d replicas were missing", missed)
	if missed == 0 && last-first >= 5 {
		t.Error("no machine missed a split")
	}
}

// TestSameSeedSameRun: everything that was noted in a run is the same in the next. The second
// run has no compact messages, so this also shows that their short path equals the general one.
func TestSameSeedSameRun(t *testing.T) {
	t.Parallel()
	if *seedFlag != 0 {
		t.Skip("-seed")
	}
	for _, tenant := range tenants {
		t.Run(tenant.name, func(t *testing.T) {
			seen := map[uint64]uint64{}
			for seed := uint64(1); seed <= max(2, *seedsFlag*tenant.share/600); seed++ {
				general := runOf(seed)
				general.General = true
				once, twice := tenant.run(runOf(seed)), tenant.run(general)
				if once.Hash != twice.Hash || once.Events != twice.Events {
					t.Errorf("seed %d: hash %016x after %d events, and %016x after %d", seed, once.Hash, once.Events, twice.Hash, twice.Events)
				}
				if other, known := seen[once.Hash]; known {
					t.Errorf("seeds %d and %d have the same hash %016x: it notes nothing", other, seed, once.Hash)
				}
				seen[once.Hash] = seed
			}
		})
	}
}

// TestCorpus plays the seeds that have found something.
func TestCorpus(t *testing.T) {
	t.Parallel()
	if *seedFlag != 0 {
		t.Skip("-seed")
	}
	data, err := os.ReadFile("seeds.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.Split(string(data), "\n") {
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		var r sim.Run
		var seconds int
		var name string
		if _, err := fmt.Sscan(line, &name, &r.Seed, &seconds); err != nil {
			t.Fatalf("seeds.txt: %q: %v", line, err)
		}
		r.Length = time.Duration(seconds) * time.Second
		failOn(t, name, r, tenant(t, name)(r))
	}
}

// TestBugsAreCaught has the stores do one thing wrong, and the judge see it.
func TestBugsAreCaught(t *testing.T) {
	t.Parallel()
	if *seedFlag != 0 {
		t.Skip("-seed")
	}
	for _, bug := range groups.Bugs {
		t.Run(strings.ReplaceAll(bug.Name, " ", "_"), func(t *testing.T) {
			if bug.Within > *seedsFlag {
				t.Skipf("takes up to %d seeds; run with as many", bug.Within)
			}
			for seed := uint64(1); seed <= bug.Within; seed++ {
				r := runOf(seed)
				r.Bug = bug.Name
				if report := groups.Run(r); report.Err != nil {
					t.Logf("seed %d: %v", seed, report.Err)
					return
				}
			}
			t.Errorf("not caught within %d seeds", bug.Within)
		})
	}
}

// failOn reports a failed run with the part of its plan that still fails, and how
// to play that again.
func failOn(t *testing.T, name string, r sim.Run, report sim.Report) {
	t.Helper()
	if report.Err == nil {
		return
	}
	t.Logf("seed %d fails with %d faults: %v\nlooking for fewer of them", r.Seed, len(report.Plan), report.Err)
	run := tenant(t, name)
	r.Keep = sim.Shrink(run, r, report.Places, *shrinkFlag)
	r.Line = sim.NewTail(80)
	t.Fatal(describe(name, r, run(r)))
}

func describe(name string, r sim.Run, report sim.Report) string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: %v\n%s\n", r.Seed, report.Err, report.Drawn)
	places := make([]string, len(report.Places))
	for i, f := range report.Plan {
		fmt.Fprintf(&b, "fault %d: %v\n", report.Places[i], f)
		places[i] = strconv.Itoa(report.Places[i])
	}
	if tail, ok := r.Line.(*sim.Tail); ok {
		fmt.Fprintf(&b, "the time line ends so:\n%s", tail)
	}
	again := fmt.Sprintf("go test ./tests/sim -run TestSeed -tenant %s -seed %d -seconds %d", name, r.Seed, int(r.Length/time.Second))
	if r.Keep != nil {
		again += " -keep " + strings.Join(append([]string{"-"}, places...), ",")
	}
	if r.Bug != "" {
		again += fmt.Sprintf(" -bug %q", r.Bug)
	}
	fmt.Fprintf(&b, "again: %s -v", again)
	return b.String()
}

// TestStoresOnAPlainRaft hides all but the required methods of our Raft from the stores.
func TestStoresOnAPlainRaft(t *testing.T) {
	t.Parallel()
	created := 0
	plain := func(c raft.Config, s raft.Storage) (peer.Raft, error) {
		created++
		n, err := raft.New(c, s)
		return struct{ peer.Raft }{n}, err
	}
	for seed := *firstFlag; seed <= *firstFlag+*seedsFlag/20; seed++ {
		if err := stores.RunOn(plain, stores.Everything, runOf(seed)).Err; err != nil {
			t.Errorf("-first %d -seeds 1: %v", seed, err)
		}
	}
	if created == 0 {
		t.Error("no store used the plain Raft")
	}
}
