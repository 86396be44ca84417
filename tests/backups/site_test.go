package backups

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/process"
)

func TestMain(m *testing.M) {
	flag.Parse()
	code := m.Run()
	process.Forget()
	os.Exit(code)
}

// site is a cluster of one store with TLS and roles. Its commands have only a client's certificate.
type site struct {
	bulk.Cluster
	t       *testing.T
	ctx     context.Context
	cluster *process.Cluster
	binary  string
	env     []string
}

func newSite(t *testing.T, transactional bool, engine string, env ...string) *site {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	t.Cleanup(cancel)
	binary, err := process.Binary()
	require.NoError(t, err)
	dir := authority.Dir(t.TempDir())
	require.NoError(t, dir.Init(nil, 24*time.Hour))
	issue := func(role authority.Role) security.TLS {
		require.NoError(t, dir.Add(string(role)+"-1", role, nil, 24*time.Hour))
		return dir.Config(string(role) + "-1")
	}
	c, err := process.StartCluster(ctx, process.ClusterOptions{Binary: binary, Dir: t.TempDir(), Stores: 1, Engine: engine, Env: env,
		Certificates: &process.Certificates{Scheduler: issue(authority.Scheduler), Store: issue(authority.Store), Admin: issue(authority.Admin)}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Kill() })

	tls := issue(authority.Client)
	s := &site{t: t, ctx: ctx, cluster: c, binary: binary, env: slices.Concat(os.Environ(), env, []string{
		"XDG_STATE_HOME=" + t.TempDir(), "FLOTILLA_SCHEDULER=" + c.Scheduler.Address,
		"FLOTILLA_SECURITY_CA_PATH=" + tls.CAPath, "FLOTILLA_SECURITY_CERT_PATH=" + tls.CertPath, "FLOTILLA_SECURITY_KEY_PATH=" + tls.KeyPath,
	})}
	s.connect(transactional, &tls)
	return s
}

func (s *site) connect(transactional bool, tls *security.TLS) {
	var err error
	s.Transactional = transactional
	s.Scheduler, err = scheduler.New(s.ctx, s.cluster.Endpoints(), scheduler.Options{TLS: tls})
	require.NoError(s.t, err)
	s.t.Cleanup(s.Scheduler.Close)
	s.KV, err = client.Dial(s.ctx, s.cluster.Endpoints(), tls, client.Options{})
	require.NoError(s.t, err)
	s.t.Cleanup(s.KV.Close)
}

func bothKinds(t *testing.T, test func(t *testing.T, transactional bool)) {
	for name, transactional := range map[string]bool{"raw": false, "transactional": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, transactional)
		})
	}
}

func key(i int) []byte { return fmt.Appendf(nil, "key/%06d", i) }

// command returns a command whose standard error goes to a *bytes.Buffer.
func (s *site) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.ctx, s.binary, args...)
	cmd.Env, cmd.Stderr = s.env, new(bytes.Buffer)
	return cmd
}

func (s *site) run(args ...string) string {
	s.t.Helper()
	cmd := s.command(args...)
	out, err := cmd.Output()
	require.NoError(s.t, err, "%v: %s", args, cmd.Stderr)
	return string(out)
}
