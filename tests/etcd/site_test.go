package etcd

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
)

var (
	programs = flag.Bool("programs", false, "run the tests, which need other programs on PATH")
	logs     = flag.String("logs", "", "an existing directory that keeps the data and the logs")
)

const keyspace = "app"

// site is a cluster with two gateways for one keyspace, and the programs around it.
type site struct {
	*process.Cluster
	t   *testing.T
	ctx context.Context
	dir string
}

func needPrograms(t *testing.T, names ...string) {
	if !*programs {
		t.Skip("run make etcd-kubernetes")
	}
	for _, name := range names {
		_, err := exec.LookPath(name)
		require.NoError(t, err, "tests/etcd/doc.go says how to install it")
	}
}

func startSite(t *testing.T, stores int) *site {
	require.NotEmpty(t, os.Getenv(process.BinaryVariable), "%s must name the binary", process.BinaryVariable)
	binary, err := process.Binary()
	require.NoError(t, err)

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	t.Cleanup(cancel)
	s := &site{t: t, ctx: ctx, dir: t.TempDir()}
	if *logs != "" {
		s.dir, err = os.MkdirTemp(*logs, filepath.Base(t.Name()))
		require.NoError(t, err)
	}
	t.Setenv("XDG_STATE_HOME", s.path("state")) // of imports, backups and restores

	s.Cluster, err = process.StartCluster(ctx, process.ClusterOptions{Binary: binary, Dir: s.dir, Stores: stores})
	require.NoError(t, err)
	t.Cleanup(func() {
		assert.NoError(t, s.Exited())
		for _, g := range s.Gateways {
			s.end(g.Process)
		}
		assert.NoError(t, s.Kill())
	})

	require.NoError(t, s.CreateEtcdKeyspace(ctx, keyspace))
	for range 2 {
		_, err := s.StartEtcdGateway(ctx, keyspace)
		require.NoError(t, err)
	}
	return s
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

// endpoints returns the URLs of both gateways, with a comma between them.
func (s *site) endpoints() string {
	return "http://" + s.Gateways[0].Etcd + ",http://" + s.Gateways[1].Etcd
}

func (s *site) flotilla(args ...string) {
	s.t.Helper()
	out, err := s.Run(s.ctx, args...)
	require.NoError(s.t, err)
	s.t.Logf("flotilla %s: %s", args[0], out)
}

// start runs a program until the test ends.
func (s *site) start(name, program string, args ...string) *process.Process {
	p, err := process.Start(process.Command{Name: name, Dir: s.dir, Path: program, Args: args})
	require.NoError(s.t, err)
	s.t.Cleanup(func() { s.end(p) })
	return p
}

func (s *site) end(p *process.Process) {
	assert.NoError(s.t, p.Kill())
	if s.t.Failed() {
		s.t.Logf("the log of %s ends with:\n%s", p.Name, p.Tail(10))
	}
}

// line waits for the next line that a program prints.
func (s *site) line(p *process.Process) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, wait.Deadline)
	defer cancel()

	line, err := p.Line(ctx)
	require.NoError(s.t, err)
	return line
}

func (s *site) freeAddress() string {
	offset, err := process.FreeOffset(1)
	require.NoError(s.t, err)
	return process.Loopback(process.StorePort + offset)
}

// startEtcd starts a real etcd of one member.
func (s *site) startEtcd() (_ *process.Process, address string) {
	address, peer := s.freeAddress(), "http://"+s.freeAddress()
	p := s.start("etcd", "etcd", "--data-dir", s.path("etcd"),
		"--listen-client-urls", "http://"+address, "--advertise-client-urls", "http://"+address,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)

	wait.NoError(s.t, "etcd serves", func() error { return process.ReadEtcd(s.ctx, address) })
	return p, address
}

func (s *site) client(endpoints string) *clientv3.Client {
	c, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(endpoints, ","), Logger: zap.NewNop()})
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = c.Close() }) // it only ends watches
	return c
}
