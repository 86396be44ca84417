package upgrade_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/cluster"
	"github.com/flotillakv/flotilla/tests/process"
)

var later = flag.String("later", "", "binary of a release of the next feature level; built from this checkout if not given")

func TestMain(m *testing.M) {
	flag.Parse()
	if os.Getenv(process.BinaryVariable) == "" {
		fmt.Printf("SKIPPED: %s does not name a binary; `make upgrade` runs this\n", process.BinaryVariable)
		os.Exit(0)
	}

	var err error
	if buildDir, err = os.MkdirTemp("", "flotilla-released-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	_ = os.RemoveAll(buildDir)
	os.Exit(code)
}

// skipIfShort leaves a test to the whole matrix.
func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("only `make upgrade` without -short runs it")
	}
}

// A shape is a way to deploy a cluster. Each store has a replica of every region.
type shape struct {
	stores  int // 0 is three
	members int // 0 is one scheduler without a peer port
	tls     bool
	engine  string
}

func (s shape) String() string {
	name := fmt.Sprintf("%s-schedulers-%d", cmp.Or(s.engine, "pebble"), max(1, s.members))
	if s.tls {
		name += "-tls"
	}
	return name
}

// options returns the options of a cluster of a binary. With TLS, each role has its own certificate
// and only the rights that it needs.
func (s shape) options(t *testing.T, binary string) process.ClusterOptions {
	if s.members > 0 && runtime.GOOS != "linux" {
		t.Skip("SKIPPED: the links between members need Linux")
	}
	o := process.ClusterOptions{Binary: binary, Stores: cmp.Or(s.stores, 3), Schedulers: s.members, Engine: s.engine}
	if !s.tls {
		return o
	}
	dir := authority.Dir(t.TempDir())
	require.NoError(t, dir.Init(nil, 24*time.Hour))
	issue := func(role authority.Role) security.TLS {
		name := string(role) + "-1"
		require.NoError(t, dir.Add(name, role, nil, 24*time.Hour))
		return dir.Config(name)
	}
	o.Certificates = &process.Certificates{Scheduler: issue(authority.Scheduler), Store: issue(authority.Store), Admin: issue(authority.Admin)}
	return o
}

func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	t.Cleanup(cancel)
	return ctx
}

// start runs a cluster of the given binary and finds its scheduler.
func start(t *testing.T, binary string, stores int) (*process.Cluster, *scheduler.Client, string) {
	t.Helper()
	return startWith(t, process.ClusterOptions{Binary: binary, Stores: stores})
}

func startWith(t *testing.T, o process.ClusterOptions) (*process.Cluster, *scheduler.Client, string) {
	t.Helper()
	o.Dir, o.RaftStore = t.TempDir(), cluster.Restless
	c, err := process.StartCluster(within(t, time.Minute), o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Kill() }) // those that still run
	s, err := scheduler.New(within(t, time.Minute), c.Endpoints(), scheduler.Options{TLS: c.TLS})
	require.NoError(t, err)
	t.Cleanup(s.Close)
	return c, s, o.Dir
}

// startNewStore runs a store that is new to the cluster.
func startNewStore(t *testing.T, c *process.Cluster, binary, dir string) *process.Process {
	t.Helper()
	store, err := process.Start(process.Command{Name: "old", Dir: dir, Path: binary, Args: []string{
		"store", "--config", filepath.Join(dir, "store-1.toml"), // for its certificate
		"--data-dir", filepath.Join(dir, "old"), "--scheduler", strings.Join(c.Endpoints(), ","), "--addr", "127.0.0.1:0", "--status-addr", "127.0.0.1:0",
	}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = store.Kill() }) // if it still runs
	return store
}
