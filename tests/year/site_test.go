//go:build linux

package year

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	logs     = "/root/logs"
	diskSize = "12G"

	// longestCommand allows for the restore of an hour's backups.
	longestCommand = 15 * time.Minute
)

// ports are those that the applications of the first cluster get, and keep in the second.
var ports = map[string]int{"queue": 8379, "kube": 8380, "coordinator": 8381, "nuisance": 8382}

// A site is what an administrator has: the directory of `flotilla init`, and hosts.
type site struct {
	t     *testing.T
	dir   string
	count int // of the hosts so far

	mu    sync.Mutex // only the test's goroutine changes hosts, so it reads them without this
	hosts []string   // the oldest first
}

func newSite(t *testing.T) *site {
	s := &site{t: t}
	require.NoError(t, os.Mkdir(logs, 0o755))
	t.Cleanup(func() {
		for _, host := range s.hosts {
			s.saveJournal(host)
		}
	})
	return s
}

func shell(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), longestCommand)
	defer cancel()

	var complaints strings.Builder
	cmd := exec.CommandContext(ctx, "sh", "-euc", script)
	cmd.Stderr, cmd.WaitDelay = &complaints, time.Second
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w:\n%s%s", script, err, out, &complaints)
	}
	return string(out), nil
}

// run types a script, which must succeed at once, and returns its output.
func (s *site) run(format string, args ...any) string {
	s.t.Helper()
	script := fmt.Sprintf(format, args...)
	began := time.Now()
	out, err := shell(script)
	require.NoError(s.t, err)

	record("commands", began, "%s\n%s(%.1f s)", script, out, time.Since(began).Seconds())
	return out
}

// startProgram gives a program its own session. Linux divides a busy CPU among sessions, and each
// service of a host has one.
func startProgram(c process.Command) (*process.Process, error) {
	c.Path, c.Args = "setsid", append([]string{c.Path}, c.Args...)
	return process.Start(c)
}

// record appends to a log, for the reader who looks into a failure.
func record(log string, at time.Time, format string, args ...any) {
	if f, err := os.OpenFile(filepath.Join(logs, log+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644); err == nil {
		_, _ = fmt.Fprintln(f, at.Format("15:04:05.000"), fmt.Sprintf(format, args...))
		_ = f.Close()
	}
}

func (s *site) await(what string, condition func() error) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), wait.Deadline)
	defer cancel()
	require.NoError(s.t, process.Poll(ctx, 500*time.Millisecond, condition), "waiting until %s", what)
}

func (s *site) awaitCommand(script string) {
	s.t.Helper()
	s.await("a command succeeds", func() error {
		_, err := shell(script)
		return err
	})
}

// pass lets the applications work for a time.
func (s *site) pass(d time.Duration) { _ = env.Real().Sleep(s.t.Context(), d) }

// newHost boots a machine, and installs a package.
func (s *site) newHost(deb string) string {
	s.count++
	host := fmt.Sprint("10.0.0.", s.count)
	s.run("add-disk %s %s", host, diskSize)
	s.install(deb, host)
	return host
}

// install answers no question of dpkg, so the edited configuration stays.
func (s *site) install(deb, host string) {
	s.run("scp %[1]s root@%[2]s:flotilla.deb && yes '' | ssh root@%[2]s dpkg --install flotilla.deb", deb, host)
}

func (s *site) deploy(host string) {
	s.run(`scp -r %[1]s/%[2]s/* root@%[2]s:/etc/flotilla/
		ssh root@%[2]s systemctl enable --now --no-block $(cat %[1]s/%[2]s/services)`, s.dir, host)
}

func (s *site) startCluster(dir, deb, flags string) {
	s.dir = dir
	s.setHosts([]string{s.newHost(deb), s.newHost(deb), s.newHost(deb)})
	s.run("flotilla init %s --hosts %s %s", dir, strings.Join(s.hosts, ","), flags)
	for _, host := range s.hosts {
		// The Raft log grows by whole files. One of the usual size would hide whether the disks level off.
		s.run(`folder=%s/%s; if [ -e $folder/server.toml ]; then file=server.toml table=store.raft-engine; else file=store.toml table=raft-engine; fi &&
			printf '[%%s]\ntarget-file-size = "8MiB"\n' $table >>$folder/$file`, dir, host)
		s.deploy(host)
	}

	s.t.Setenv("FLOTILLA_CLIENT_DIR", filepath.Join("/root", dir, "admin"))
	s.awaitCommand("flotilla status --check")
}

func (s *site) setHosts(hosts []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hosts = hosts
}

func (s *site) presentHosts() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hosts
}

func (s *site) others(host string) []string {
	return slices.DeleteFunc(slices.Clone(s.hosts), func(h string) bool { return h == host })
}

// saveJournal keeps the journal of a host that runs, which is in its memory.
func (s *site) saveJournal(host string) {
	_, err := shell(fmt.Sprintf(`[ ! -e /hosts/%[1]s/pid ] || timeout 20 ssh root@%[1]s journalctl --no-hostname -o short-precise >>%[2]s/%[1]s.log`, host, logs))
	assert.NoError(s.t, err)
}

func (s *site) powerOff(host string) {
	s.saveJournal(host)
	s.run("power-off %s", host)
}

// discard ends a host for good.
func (s *site) discard(host string) {
	s.powerOff(host)
	s.run("umount /disks/%[1]s && rm /disks/%[1]s.image", host)
}

func (s *site) folder(app string) string { return filepath.Join("/root", s.dir, app) }

func (s *site) certificate(app string) *tls.Config {
	dir := s.folder(app)
	files := security.TLS{CAPath: dir + "/ca.pem", CertPath: dir + "/cert.pem", KeyPath: dir + "/key.pem"}
	config, err := files.HTTPClientConfig()
	require.NoError(s.t, err)
	return config
}

// curl returns the command with the certificate of a folder.
func curl(folder string) string {
	return fmt.Sprintf("curl -sS --fail-with-body --max-time 10 --cacert %[1]s/ca.pem --cert %[1]s/cert.pem --key %[1]s/key.pem", folder)
}

func urls(scheme string, hosts []string, port int) (all []string) {
	for _, host := range hosts {
		all = append(all, fmt.Sprintf("%s://%s:%d", scheme, host, port))
	}
	return all
}

func (s *site) endpoints(app string) []string { return urls("https", s.presentHosts(), ports[app]) }

func (s *site) etcdConfig(app string) clientv3.Config {
	return clientv3.Config{Endpoints: s.endpoints(app), TLS: s.certificate(app), Logger: zap.NewNop()}
}
