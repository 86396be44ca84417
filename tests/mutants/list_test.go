package mutants

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

const root = "../.." // of the repository

// TestListFitsTheSource: every mutant can still be planted, in one place only, and
// every bug of the list R1 to R17 is planted or accounted for.
func TestListFitsTheSource(t *testing.T) {
	bugs := requireFits(t, List)
	for _, e := range elsewhere {
		bugs[e.Name] = true
	}
	requireBugs(t, "R", 16, bugs)
}

// TestRegionsFitTheSource: the same of the bugs of regions, but for those that wait
// for their code.
func TestRegionsFitTheSource(t *testing.T) {
	bugs := requireFits(t, Regions)
	for _, e := range regionsElsewhere {
		bugs[e.Name] = true
	}
	requireBugs(t, "S", 16, bugs)
}

// TestTransactionsFitTheSource: every mutant of transactions can be planted.
func TestTransactionsFitTheSource(t *testing.T) { requireFits(t, Transactions) }

// TestPessimisticFitsTheSource: every mutant of pessimistic locks can be planted.
func TestPessimisticFitsTheSource(t *testing.T) { requireFits(t, Pessimistic) }

// TestClientLocksFitTheSource: every mutant of the client's locks and views can be planted.
func TestClientLocksFitTheSource(t *testing.T) { requireFits(t, ClientLocks) }

// TestClientWatchesFitTheSource: every mutant of the client's watches can be planted.
func TestClientWatchesFitTheSource(t *testing.T) { requireFits(t, ClientWatches) }

// TestClientKeyspacesFitTheSource: every mutant of the client in a keyspace can be planted.
func TestClientKeyspacesFitTheSource(t *testing.T) { requireFits(t, ClientKeyspaces) }

// TestSimulatedLocksFitTheSource: every mutant for the simulation of locks can be planted.
func TestSimulatedLocksFitTheSource(t *testing.T) { requireFits(t, SimulatedLocks) }

// TestLevelsFitTheSource: every mutant of feature levels can be planted.
func TestFeedServiceFitsTheSource(t *testing.T) { requireFits(t, FeedService) }

func TestGateFitsTheSource(t *testing.T) { requireFits(t, Gate) }

func TestLevelsFitTheSource(t *testing.T) { requireFits(t, Levels) }

// TestResetTimesFitTheSource: every mutant of reset times can be planted.
func TestResetTimesFitTheSource(t *testing.T) { requireFits(t, ResetTimes) }

// TestCatalogFitsTheSource: every mutant of the catalog can be planted.
func TestCatalogFitsTheSource(t *testing.T) { requireFits(t, Catalog) }

// TestEnginesFitTheSource: every mutant of the engines can be planted.
func TestEnginesFitTheSource(t *testing.T) { requireFits(t, Engines) }

// TestSafePointsFitTheSource: every mutant of the safe points can be planted.
func TestSafePointsFitTheSource(t *testing.T) { requireFits(t, SafePoints) }

// TestKeyspaceRoutesFitTheSource: every mutant of the routes of keyspaces can be planted.
func TestKeyspaceRoutesFitTheSource(t *testing.T) { requireFits(t, KeyspaceRoutes) }

// TestWatchFitsTheSource: every mutant of the watch can be planted.
func TestWatchFitsTheSource(t *testing.T) { requireFits(t, Watch) }

// TestWatchCommandFitsTheSource: every mutant of kv watch and the example cache can be planted.
func TestWatchCommandFitsTheSource(t *testing.T) { requireFits(t, WatchCommand) }

// TestPlansFitTheSource: every mutant of plans can be planted.
func TestPlansFitTheSource(t *testing.T) { requireFits(t, Plans) }

func TestContainersFitTheSource(t *testing.T) { requireFits(t, Containers) }

// TestFindingsFitTheSource: every mutant of the findings can be planted.
func TestFindingsFitTheSource(t *testing.T) { requireFits(t, Findings) }

// TestLockWaitsFitTheSource: every mutant of the waits for locks can be planted.
func TestLockWaitsFitTheSource(t *testing.T) { requireFits(t, LockWaits) }

// TestClosedTimeFitsTheSource: every mutant of the closed time can be planted.
func TestClosedTimeFitsTheSource(t *testing.T) { requireFits(t, ClosedTime) }

// TestSlowRequestsFitTheSource: every mutant of the slow requests can be planted.
func TestSlowRequestsFitTheSource(t *testing.T) { requireFits(t, SlowRequests) }

// TestBackupsFitTheSource: every mutant of backup and restore can be planted.
func TestBackupsFitTheSource(t *testing.T) { requireFits(t, Backups) }

// TestLayersFitTheSource: every mutant of incremental backups can be planted.
func TestLayersFitTheSource(t *testing.T) { requireFits(t, Layers) }

// TestRightsFitTheSource: every mutant of the rights on the scheduler can be planted.
func TestGatewayServerFitsTheSource(t *testing.T) { requireFits(t, GatewayServer) }

func TestForwardingFitsTheSource(t *testing.T) { requireFits(t, Forwarding) }

func TestRightsFitTheSource(t *testing.T) { requireFits(t, Rights) }

// TestConsoleAccessFitsTheSource: every mutant of the access to the console can be planted.
func TestConsoleAccessFitsTheSource(t *testing.T) { requireFits(t, ConsoleAccess) }

// TestEventsFitTheSource: every mutant of the audit log can be planted.
func TestEventsFitTheSource(t *testing.T) { requireFits(t, Events) }

// TestFiguresFitTheSource: every mutant of the load and its history can be planted.
func TestFiguresFitTheSource(t *testing.T) { requireFits(t, Figures) }

// TestWatchedCacheFitsTheSource: every mutant of the client's cache can be planted.
func TestWatchedCacheFitsTheSource(t *testing.T) { requireFits(t, WatchedCache) }

// TestTransfersFitTheSource: every mutant of transfers can be planted.
func TestTransfersFitTheSource(t *testing.T) { requireFits(t, Transfers) }

// TestSchedulerFitsTheSource: the same of the bugs of the scheduler, P1 to P8.
func TestSchedulerFitsTheSource(t *testing.T) {
	bugs := requireFits(t, Scheduler)
	for _, e := range schedulerElsewhere {
		bugs[e.Name] = true
	}
	requireBugs(t, "P", 8, bugs)
}

// requireFits plants every mutant of a list that has its code, and returns the bugs that
// their names begin with.
func requireFits(t *testing.T, list []Mutant) (bugs map[string]bool) {
	t.Helper()
	names, waiting := map[string]bool{}, 0
	bugs = map[string]bool{}
	for _, m := range list {
		if names[m.Name] {
			t.Errorf("%s: twice", m.Name)
		}
		names[m.Name] = true
		bug, _, _ := strings.Cut(m.Name, "-")
		bugs[bug] = true
		if m.Old == "" {
			waiting++
		} else if _, err := m.plant(root); err != nil {
			t.Error(err)
		}
	}
	t.Logf("%d mutants, %d of them wait for their code", len(list), waiting)
	return bugs
}

func requireBugs(t *testing.T, letter string, last int, bugs map[string]bool) {
	t.Helper()
	for i := 1; i <= last; i++ {
		if bug := letter + strconv.Itoa(i); !bugs[bug] {
			t.Errorf("%s is neither planted nor accounted for", bug)
		}
	}
}

func TestPlantRefusesWhatIsNotThere(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.go"), []byte("x\nx\ny\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, old := range []string{"x\n", "z"} {
		if _, err := (&Mutant{Name: "m", File: "a.go", Old: old}).plant(dir); err == nil {
			t.Errorf("%q was planted", old)
		}
	}
	got, err := (&Mutant{Name: "m", File: "a.go", Old: "y", New: "w"}).plant(dir)
	if err != nil || got != "x\nx\nw\n" {
		t.Errorf("%q, %v", got, err)
	}
}
