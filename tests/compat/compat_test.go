package compat

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/tests/process"
)

var (
	full   = flag.Bool("full", false, "the long form: clients idle for 5 minutes")
	keys   = flag.Int("keys", 100_000, "keys of the raw clients' large scans; -short takes half")
	engine = flag.String("engine", "", "engine of the stores, if not the default")
)

// costly lists the modules that -short leaves out, because they take long to compile.
var costly = []string{"cgv201", "ycsb"}

// rawTests are all but those of transactions and of PD's surface, which need their own clusters.
var rawTests = []string{"-skip=^(TestTxn|TestSurface)"}

func requireBinary(t *testing.T) {
	t.Helper()
	if os.Getenv(process.BinaryVariable) == "" {
		t.Skipf("SKIPPED: %s does not name a binary; `make compat` runs this", process.BinaryVariable)
	}
}

// eachModule runs a test for each of the modules, side by side.
func eachModule(t *testing.T, modules []string, test func(t *testing.T, module string)) {
	requireBinary(t)
	t.Parallel()
	for _, module := range modules {
		t.Run(module, func(t *testing.T) {
			if testing.Short() && slices.Contains(costly, module) {
				t.Skip("SKIPPED: `make compat` without -short runs this")
			}
			t.Parallel()
			test(t, module)
		})
	}
}

func TestCompat(t *testing.T) {
	eachModule(t, []string{"cgv204", "cgv207", "pd20260609", "pd20260805", "plaingrpc"}, func(t *testing.T, module string) {
		job{module: module, flags: rawTests}.runOnDev(t)
	})
}

// The clients' suites again, over a key space that is cut into many regions while
// they fill it.
func TestCompatOverManyRegions(t *testing.T) {
	eachModule(t, []string{"cgv204", "cgv207"}, func(t *testing.T, module string) {
		j := job{module: module, flags: rawTests}
		if testing.Short() {
			j.env = []string{"FLOTILLA_IDLE=1s"} // TestCompat has the long wait
		}
		j.runOverManyRegions(t)
	})
}

// TestYCSB runs go-ycsb with raw keys and with transactions, while regions split.
func TestYCSB(t *testing.T) {
	eachModule(t, []string{"ycsb"}, func(t *testing.T, module string) {
		for _, kind := range []string{"Raw", "Txn"} {
			t.Run(kind, job{module: module, flags: []string{"-v", "-run=^Test" + kind}}.runOverManyRegions)
		}
	})
}

// A job is some of the tests of a module, to be run against a cluster.
type job struct {
	module   string
	packages string   // of the module; all by default
	flags    []string // of `go test`; they choose the tests
	env      []string
}

func (j job) runOverManyRegions(t *testing.T) {
	c := startCluster(t, "FLOTILLA_COPROCESSOR_REGION_SPLIT_SIZE=64KiB", "FLOTILLA_COPROCESSOR_REGION_MAX_SIZE=96KiB",
		"FLOTILLA_RAFTSTORE_SPLIT_REGION_CHECK_TICK_INTERVAL=300ms")
	j.runOnCluster(t, c)
	status, err := c.Stores[0].StoreStatus(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if t.Logf("%d regions", len(status.Regions)); len(status.Regions) < 10 {
		t.Errorf("the suite ran over %d regions only", len(status.Regions))
	}
}

// startCluster starts a scheduler and three stores, one process each.
func startCluster(t *testing.T, env ...string) *process.Cluster {
	t.Helper()
	return startWithTLS(t, nil, env...)
}

// startWithTLS is startCluster with certificates, unless they are nil.
func startWithTLS(t *testing.T, certificates *process.Certificates, env ...string) *process.Cluster {
	t.Helper()
	binary, err := process.Binary()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := process.StartCluster(ctx, process.ClusterOptions{Binary: binary, Dir: t.TempDir(), Stores: 3, Engine: *engine, Env: env, Certificates: certificates})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Stop(60 * time.Second); err != nil {
			t.Error(err)
		}
	})
	return c
}

func (j job) runOnCluster(t *testing.T, c *process.Cluster) {
	t.Helper()
	var stores []string
	for _, s := range c.Stores {
		stores = append(stores, s.Address)
	}
	j.run(t, c.Scheduler.Address, stores, c.Stores[0].Process)
}

func (j job) runOnDev(t *testing.T) {
	t.Helper()
	binary, err := process.Binary()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	var args []string
	if *engine != "" {
		args = append(args, "--engine", *engine)
	}
	dev, err := process.StartDev(ctx, binary, t.TempDir(), 3, args...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := dev.Stop(20 * time.Second); err != nil {
			t.Error(err)
		}
	})

	var stores []string
	for _, s := range dev.Ready.Stores {
		stores = append(stores, s.Address)
	}
	j.run(t, dev.Ready.Scheduler, stores, dev.Process)
}

func (j job) run(t *testing.T, scheduler string, stores []string, log *process.Process) {
	t.Helper()
	if !j.test(t, "FLOTILLA_SCHEDULER="+scheduler, "FLOTILLA_STORES="+strings.Join(stores, ",")) {
		t.Logf("the cluster's log ends with:\n%s", log.Tail(20))
	}
	if said := log.Tail(1 << 20); bytes.Contains(said, []byte("too_many_pings")) {
		t.Error("the cluster complains about its clients' pings")
	}
}

// test runs `go test` in the module, and reports whether it has passed.
func (j job) test(t *testing.T, env ...string) bool {
	t.Helper()
	idle, keys := "45s", *keys
	if testing.Short() {
		keys /= 2
	}
	if *full {
		idle = "5m"
	}
	// make lint does not read these modules, so -vet= restores the default if GOFLAGS turns vet off.
	arguments := []string{"test", "-vet=", "-count=1", "-timeout=15m", "-short=" + strconv.FormatBool(testing.Short()), cmp.Or(j.packages, "./...")}
	tests := exec.Command("go", append(arguments, j.flags...)...)
	tests.Dir = j.module
	settings := []string{"CGO_ENABLED=0", "GOGC=400", "FLOTILLA_KEYS=" + strconv.Itoa(keys), "FLOTILLA_IDLE=" + idle}
	tests.Env = slices.Concat(os.Environ(), settings, env, j.env)
	out, err := tests.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Errorf("%s: %v", j.module, err)
	}
	if bytes.Contains(out, []byte("no tests to run")) {
		t.Errorf("%s has no tests for %v", j.module, j.flags)
	}
	return err == nil
}
