//go:build unix

package etcd

import (
	"context"
	"flag"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/etcd/faults"
	"github.com/flotillakv/flotilla/tests/process"
)

var programs = flag.Bool("programs", false, "run the tests, which need other programs on PATH")

// site is a production cluster with one keyspace, and the programs around it.
type site struct {
	*faults.Cluster
	app *faults.Keyspace
	t   *testing.T
	ctx context.Context
}

func needPrograms(t *testing.T, names ...string) {
	if !*programs {
		t.Skip("run make campaign NAME=etcd-kubernetes")
	}
	for _, name := range names {
		_, err := exec.LookPath(name)
		require.NoError(t, err, "tests/etcd/doc.go says how to install it")
	}
}

func startSite(t *testing.T) *site {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	t.Cleanup(cancel)

	app := faults.Start(t, 0).Keyspace() // these tests choose no fault at random
	s := &site{Cluster: app.Cluster, app: app, t: t, ctx: ctx}
	t.Setenv("XDG_STATE_HOME", s.path("state")) // of imports, backups and restores
	return s
}

func (s *site) path(name string) string { return filepath.Join(s.Dir, name) }

func (s *site) flotilla(args ...string) {
	s.t.Helper()
	out, err := s.Run(s.ctx, args...)
	require.NoError(s.t, err)
	s.t.Logf("flotilla %s: %s", args[0], out)
}

// start runs a program until the test ends.
func (s *site) start(name, program string, args ...string) *process.Process {
	return s.launch(process.Command{Name: name, Dir: s.Dir, Path: program, Args: args})
}

func (s *site) launch(c process.Command) *process.Process {
	p, err := process.Start(c)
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
	return s.startEtcdAt("etcd", "http://"+s.freeAddress())
}

// restoreEtcd restores a snapshot, and starts a real etcd on the result.
func (s *site) restoreEtcd(snapshot string, flags ...string) (_ *process.Process, address string) {
	tool := "etcdutl"
	if _, err := exec.LookPath(tool); err != nil {
		tool = "etcdctl" // before etcd 3.5
	}

	peer := "http://" + s.freeAddress()
	args := []string{
		"snapshot", "restore", snapshot, "--data-dir", s.path("restored-etcd"),
		"--initial-advertise-peer-urls", peer, "--initial-cluster", "default=" + peer,
	}
	out, err := exec.CommandContext(s.ctx, tool, append(args, flags...)...).CombinedOutput()
	require.NoError(s.t, err, "%s", out)
	return s.startEtcdAt("restored-etcd", peer)
}

func (s *site) startEtcdAt(name, peer string) (_ *process.Process, address string) {
	address = s.freeAddress()
	p := s.start(name, "etcd", "--data-dir", s.path(name),
		"--listen-client-urls", "http://"+address, "--advertise-client-urls", "http://"+address,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)

	wait.NoError(s.t, "etcd serves", func() error { return process.ReadEtcd(s.ctx, address) })
	return p, address
}
