//go:build linux

package standby

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/process"
)

// etcdPort is the port that the first application of etcd's API gets.
const etcdPort = 8380

// A site is a production cluster and the jobs beside it.
type site struct {
	*process.Production
	t      *testing.T
	name   string
	dir    string
	binary string
	env    []string // of commands and jobs

	backupJob, follower *process.Role // nil until they are started
}

// initSite writes a site's folders with a binary, and starts nothing.
func initSite(t *testing.T, dir, name, binary string, env []string) *site {
	s := &site{t: t, name: name, dir: filepath.Join(dir, name), binary: binary}
	s.env = append(slices.Clone(env), "XDG_STATE_HOME="+filepath.Join(s.dir, "state"))

	var err error
	s.Production, err = process.InitProduction(t.Context(), process.ProductionOptions{Binary: s.binary, Dir: s.dir, SeparateRoles: true})
	require.NoError(t, err)
	return s
}

func (s *site) startServers() {
	ctx, cancel := context.WithTimeout(s.t.Context(), wait.Deadline)
	defer cancel()

	require.NoError(s.t, s.Start(ctx))
	s.t.Cleanup(func() { assert.NoError(s.t, errors.Join(s.Exited(), s.Kill())) })
}

// url returns the place of the site's own backups in S3.
func (s *site) url() string { return "s3://backups/" + s.name }

// try runs a command once as the administrator, and returns its standard output.
func (s *site) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), wait.Deadline)
	defer cancel()

	var stderr strings.Builder
	command := exec.CommandContext(ctx, s.binary, args...)
	command.Env = slices.Concat(os.Environ(), s.env, []string{"FLOTILLA_CLIENT_DIR=" + s.Path("admin")})
	command.Stderr = &stderr

	out, err := command.Output()
	if err != nil {
		err = fmt.Errorf("%s: flotilla %s: %w: %s%s", s.name, strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), err
}

// run runs a command that must succeed at its first attempt.
func (s *site) run(args ...string) string {
	s.t.Helper()
	out, err := s.try(args...)
	require.NoError(s.t, err)
	return out
}

// insist repeats a command that a fault may interrupt.
func (s *site) insist(args ...string) (out string) {
	s.t.Helper()
	wait.NoError(s.t, "the command succeeds", func() (err error) {
		if out, err = s.try(args...); err != nil {
			s.t.Logf("repeating a command: %v", err)
		}
		return err
	})
	return out
}

func decode[T any](t *testing.T, text string) (v T) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(text), &v), text)
	return v
}

// start runs a program until the test ends. The role keeps its identity through restarts.
func (s *site) start(c process.Command) *process.Role {
	p, err := process.Start(c)
	require.NoError(s.t, err)

	r := &process.Role{Process: p}
	s.t.Cleanup(func() {
		assert.NoError(s.t, errors.Join(r.Exited(), r.Kill()))
		if s.t.Failed() {
			s.t.Logf("the log of %s in %s ends with:\n%s", r.Name, s.name, r.Tail(4))
		}
	})
	return r
}

// startJob starts a command of the binary with the certificate in a folder.
func (s *site) startJob(name string, folder []string, args ...string) *process.Role {
	files := s.Certificate(folder...)
	args = append(args, "-o=json", "--scheduler="+strings.Join(s.Endpoints(), ","),
		"--ca-path="+files.CAPath, "--cert-path="+files.CertPath, "--key-path="+files.KeyPath)
	return s.start(process.Command{Name: name, Dir: s.dir, Path: s.binary, Args: args, Env: s.env})
}

// dial returns a client with the folder of a user. The caller closes it.
func (s *site) dial(user string, o client.Options) (c *client.Client) {
	s.t.Helper()
	wait.NoError(s.t, user+" connects to "+s.name, func() (err error) {
		c, err = client.DialDir(s.t.Context(), s.Path(user), o)
		return err
	})
	return c
}

func (s *site) etcdAddress(host int) string { return fmt.Sprintf("%s:%d", s.Hosts[host], etcdPort) }

// etcdApp returns the credentials and the endpoints of Kubernetes's keyspace.
func (s *site) etcdApp() *process.App {
	app := &process.App{Name: kubeApp, Certificate: s.Certificate(kubeApp)}
	for host := range s.Hosts {
		app.Endpoints = append(app.Endpoints, "https://"+s.etcdAddress(host))
	}

	var err error
	app.TLS, err = app.Certificate.HTTPClientConfig()
	require.NoError(s.t, err)
	return app
}

// dialEtcd returns a client of Kubernetes's keyspace. The caller closes it.
func (s *site) dialEtcd() *clientv3.Client {
	app := s.etcdApp()
	c, err := clientv3.New(clientv3.Config{Endpoints: app.Endpoints, TLS: app.TLS, Logger: zap.NewNop()})
	require.NoError(s.t, err)
	return c
}

func (s *site) now() (now client.Timestamp) {
	s.t.Helper()
	c := s.dial("admin", client.Options{})
	defer c.Close()

	wait.NoError(s.t, "a timestamp of "+s.name, func() (err error) {
		now, err = c.Now(s.t.Context())
		return err
	})
	return now
}

func (s *site) role() (role *admin.Standby) {
	s.t.Helper()
	wait.NoError(s.t, "the role of "+s.name, func() (err error) {
		role, _, err = s.Admin().Standby(s.t.Context())
		return err
	})
	return role
}

func (s *site) awaitReady() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), wait.Deadline)
	defer cancel()

	for _, r := range s.Roles() {
		require.NoError(s.t, r.WaitReady(ctx), s.name)
	}
}

// lastMoment returns the timestamp in the last line of JSON that a backup job or a follower has printed.
func lastMoment(job *process.Role) client.Timestamp {
	for _, line := range slices.Backward(strings.Split(string(job.Tail(1000)), "\n")) {
		var printed moment
		if json.Unmarshal([]byte(line), &printed) == nil && printed.Timestamp != 0 {
			return printed.Timestamp
		}
	}
	return 0
}

// moment has the fields that the jobs and a promotion print.
type moment struct {
	Timestamp     client.Timestamp `json:"timestamp,string"`
	SourceDemoted bool             `json:"source_demoted"`
	Warnings      []string         `json:"warnings"`
}

func hasEnded(r *process.Role) bool {
	select {
	case <-r.Ended():
		return true
	default:
		return false
	}
}
