package judges

import (
	"encoding/json"
	"flag"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/etcd/faults"
)

var storageRun = flag.String("storage-run", "", "run only those of Kubernetes's tests that match this pattern")

const (
	apiserver    = "k8s.io/apiserver"
	storageTests = 78 // in the version that testserver/go.mod requires
)

// briefSilence is well below the two seconds after which a forwarded write has an unknown outcome.
const briefSilence = 700 * time.Millisecond

// briefFaults only delay the requests and the watches of a test.
var briefFaults = []faults.Fault{
	faults.CutFromGateways.For(briefSilence, faults.Sequencer),
	faults.CutFromStores.For(briefSilence, faults.Sequencer),
	faults.CutFromAll.For(briefSilence, faults.Sequencer),
	faults.Kill.For(0, faults.OneGateway),
	faults.Kill.For(0, faults.AllGateways),
	faults.Pause.For(briefSilence, faults.OneGateway),
	faults.CutFromAll.For(briefSilence, faults.OneGateway),
	faults.Kill.For(time.Second, faults.Sequencer),
	faults.Pause.For(time.Second, faults.Sequencer),
	faults.Kill.For(time.Second, faults.LeadingScheduler),
	faults.Pause.For(time.Second, faults.LeadingScheduler),
}

var storageFaults = append(faults.Takeovers(0), briefFaults...)

// impatientTests have watches that require a leader, or short leases. A takeover could end both.
var impatientTests = regexp.MustCompile(`Watch|TTL|Lease`)

// timedTests give a compaction 100 ms, an event 150 ms, and their writes a few seconds in all.
var timedTests = regexp.MustCompile(`^TestCompact$|` +
	`/(WatchSemantics(WithConcurrentDecode)?|WatcherTimeout|WatchInitializationSignal)$`)

// skippedForEtcd matches the scenarios for which Kubernetes's table has no expectation of etcd.
var skippedForEtcd = regexp.MustCompile(`SKIP: TestWatch/WatchResync/.*sendInitialEvents=true,_RV=beforeResync `)

// toleratedFaults returns the faults that one of Kubernetes's tests can pass.
func toleratedFaults(test string) []faults.Fault {
	if timedTests.MatchString(test) {
		return nil
	}
	if impatientTests.MatchString(test) {
		return briefFaults
	}
	return storageFaults
}

func TestStorage(t *testing.T) {
	binary := buildStorageTests(t)

	t.Run("healthy", func(t *testing.T) {
		runStorageTests(t, binary, newProvider(t, func(string) []faults.Fault { return nil }))
	})

	t.Run("faults", func(t *testing.T) {
		p := newProvider(t, toleratedFaults)
		runStorageTests(t, binary, p)

		assert.NotEmpty(t, p.injected, "no test has met a fault")
		for _, f := range storageFaults {
			t.Logf("%3d times: %v", p.injected[f], f)
			if *storageRun == "" {
				assert.Positive(t, p.injected[f], "no test has met this fault")
			}
		}
	})
}

// buildStorageTests compiles Kubernetes's tests with our package testserver. Go replaces only whole
// modules, and allows no overlay in the module cache, so it works on a temporary copy.
func buildStorageTests(t *testing.T) (binary string) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testserver")))

	var module struct{ Dir string }
	require.NoError(t, json.Unmarshal(runGo(t, dir, "mod", "download", "-json", apiserver), &module))
	require.NoError(t, os.CopyFS(filepath.Join(dir, "apiserver"), os.DirFS(module.Dir)))

	original := filepath.Join(dir, "apiserver/pkg/storage/etcd3/testserver/test_server.go")
	require.NoError(t, os.Rename(filepath.Join(dir, "testserver.go"), original))
	separateCompactor(t, filepath.Join(dir, "apiserver/pkg/storage/etcd3/store_test.go"))
	runGo(t, dir, "mod", "edit", "-replace", apiserver+"=./apiserver")

	binary = filepath.Join(dir, "etcd3.test")
	runGo(t, dir, "test", "-c", "-vet=off", "-trimpath", "-ldflags=-w", "-o", binary, apiserver+"/pkg/storage/etcd3")
	return binary
}

// separateCompactor gives Kubernetes's compactor its own client in the setup of the tests. It reads a
// key after a second, so a test that counts its reads would otherwise fail whenever it takes that long.
func separateCompactor(t *testing.T, file string) {
	const shared, separate = "NewCompactor(client.Client,", "NewCompactor(testserver.AnotherClient(t, client),"

	source, err := os.ReadFile(file)
	require.NoError(t, err)

	// The benchmarks have a setup of their own, which comes first.
	before, after, found := strings.CutLast(string(source), shared)
	require.True(t, found && strings.Contains(before, "func testSetup("), "the setup in %s has changed", file)
	require.NoError(t, os.WriteFile(file, []byte(before+separate+after), 0o600))
}

func runGo(t *testing.T, dir string, args ...string) []byte {
	command := exec.CommandContext(t.Context(), "go", args...)
	command.Dir, command.Stderr = dir, t.Output()

	out, err := command.Output()
	require.NoError(t, err, "go %s: %s", strings.Join(args, " "), out)
	return out
}

func runStorageTests(t *testing.T, binary string, p *provider) {
	log, err := os.Create(filepath.Join(p.cluster.Dir, "kubernetes.log"))
	require.NoError(t, err)
	t.Logf("the tests write to %s", log.Name())

	server := httptest.NewServer(p.handler())
	command := exec.CommandContext(t.Context(), binary, "-test.v", "-test.timeout=25m", "-test.run="+*storageRun)
	command.Env = append(os.Environ(), "FLOTILLA_PROVIDER="+server.URL)
	command.Stdout, command.Stderr = log, log
	assert.NoError(t, command.Run())
	server.Close()

	require.NoError(t, log.Close())
	out, err := os.ReadFile(log.Name())
	require.NoError(t, err)
	for _, line := range regexp.MustCompile(`(?m)^( *--- (FAIL|SKIP)|panic): .*`).FindAll(out, -1) {
		if !skippedForEtcd.Match(line) {
			t.Errorf("%s", line)
		}
	}

	passed := strings.Count(string(out), "\n--- PASS: ")
	t.Logf("%d tests passed, with %d keyspaces", passed, len(p.keyspaces))
	assert.NotEmpty(t, p.keyspaces, "no test has used Flotilla")
	if *storageRun == "" {
		assert.Equal(t, storageTests, passed)
	}
}
