package upgrade_test

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/process"
)

// currentFormat is the format of a cluster whose promotion has a number, or whose etcd keyspaces compress.
const currentFormat = 10

// A standbyPair is a source of this checkout, and a standby that begins at release 0.6.0.
type standbyPair struct {
	t                   *testing.T
	source, standby     *process.Cluster
	dir                 string // of the standby
	sourceDir, url      string
	backupJob, follower *process.Process
}

func startStandbyPair(t *testing.T) *standbyPair { return startPairFrom(t, current(t)) }

func startPairFrom(t *testing.T, source string) *standbyPair {
	p := &standbyPair{t: t, url: t.TempDir()}
	p.source, _, p.sourceDir = start(t, source, 1)
	p.standby, _, p.dir = start(t, released(t), 3)

	p.write("first")
	p.backupJob = p.startJob(p.source, source, "backup", "follow", p.url, "--interval=500ms")
	p.startFollower(released(t))
	awaitFormat(t, p.standby, p.dir, releasedFormat)
	return p
}

func (p *standbyPair) startJob(c *process.Cluster, binary string, args ...string) *process.Process {
	dir := p.t.TempDir()
	job, err := process.Start(process.Command{Name: args[0], Dir: dir, Path: binary, Args: slices.Concat(args, c.Flags(), []string{"--state-dir", dir})})
	require.NoError(p.t, err)
	p.t.Cleanup(func() { assert.NoError(p.t, job.Kill()) })
	return job
}

// startFollower replaces the follower, if one runs.
func (p *standbyPair) startFollower(binary string) {
	if p.follower != nil {
		require.NoError(p.t, p.follower.Stop(time.Minute))
	}
	p.follower = p.startJob(p.standby, binary, "standby", "follow", p.url, "--wait")
	p.catchUp()
}

func (p *standbyPair) write(key string) {
	_, err := dial(p.t, p.source).Txn().Put(within(p.t, time.Minute), []byte(key), []byte("written"))
	require.NoError(p.t, err)
}

func (p *standbyPair) catchUp() {
	p.t.Helper()
	now, err := dial(p.t, p.source).Now(within(p.t, time.Minute))
	require.NoError(p.t, err)

	wait.NoError(p.t, "the standby catches up", func() error {
		require.NoError(p.t, p.follower.Exited())
		role, text, err := p.standby.Admin().Standby(p.t.Context())
		if err == nil && role.Reached.Timestamp < uint64(now) {
			err = fmt.Errorf("it is behind: %s", text)
		}
		return err
	})
}

// command runs a command of a binary on the standby, and returns all of its output.
func (p *standbyPair) command(binary string, args ...string) (string, error) {
	out, err := exec.CommandContext(within(p.t, wait.Deadline), binary, append(args, p.standby.Flags()...)...).CombinedOutput()
	return string(out), err
}

func (p *standbyPair) promote(binary string) {
	p.t.Helper()
	out, err := p.command(binary, "standby", "promote", "--yes", "--clock-difference=1s")
	require.NoError(p.t, err, out)
	p.t.Log(out)
}

func (p *standbyPair) replace(binary string, roles ...*process.Role) {
	for _, role := range roles {
		replace(p.t, p.standby, role, binary)
	}
}

func (p *standbyPair) requireServes(keys ...string) {
	p.t.Helper()
	for _, key := range keys {
		value, _, err := dial(p.t, p.standby).Txn().Get(within(p.t, time.Minute), []byte(key))
		require.NoError(p.t, err)
		require.Equal(p.t, "written", string(value), key)
	}
}

// The source may be lost at any point of the standby's upgrade.
func TestAStandbyIsPromotedInTheMiddleOfItsUpgrade(t *testing.T) {
	t.Parallel()
	for name, upgraded := range map[string]func(*process.Cluster) []*process.Role{
		"old scheduler": func(c *process.Cluster) []*process.Role { return c.Stores },
		"old store":     func(c *process.Cluster) []*process.Role { return c.Roles()[:3] },
	} {
		t.Run(name, func(t *testing.T) {
			p := startStandbyPair(t)
			before := identities(t, p.standby, p.dir)
			p.replace(current(t), upgraded(p.standby)...)
			p.write("second")
			p.catchUp()

			out, err := p.command(current(t), "standby", "promote", "--rehearsal", "--yes")
			require.Error(t, err, "a rehearsal needs the level: %s", out)
			require.Contains(t, out, "upgrade")

			p.promote(current(t))
			p.requireServes("first", "second")
			require.Equal(t, before, identities(t, p.standby, p.dir), "the promotion has taken no number")

			p.replace(released(t), upgraded(p.standby)...)
			p.requireServes("first", "second")
		})
	}
}

func TestAStandbyCanGoBackUntilItsPromotion(t *testing.T) {
	t.Parallel()
	p := startStandbyPair(t)
	before := identities(t, p.standby, p.dir)
	for _, binary := range []string{current(t), released(t), current(t)} {
		p.replace(binary, p.standby.Roles()...)
		p.startFollower(binary)
		require.Equal(t, before, identities(t, p.standby, p.dir), "no byte has changed")
	}

	p.promote(current(t))
	p.requireServes("first")
	awaitFormat(t, p.standby, p.dir, currentFormat)

	require.NoError(t, p.standby.Stop(30*time.Second))
	requireRefusedDirectories(t, p.standby, released(t), fmt.Sprintf("format %d is newer than %d", currentFormat, releasedFormat))
}

// The source is upgraded first, against the manual's order. The finding appears after a minute, during
// which the test is idle.
func TestAnOlderFollowerStopsBeforeCompressedRows(t *testing.T) {
	t.Parallel()
	p, ctx := startPairFrom(t, released(t)), within(t, 8*time.Minute)
	require.NoError(t, p.source.CreateEtcdKeyspace(ctx, "etcd"))
	etcd := serveEtcd(ctx, t, p.source)
	put := func(n int64) {
		wait.NoError(t, "the source takes a put", func() error {
			_, err := etcd.Put(ctx, etcdKey(n), etcdValue(etcdKey(n)))
			return err
		})
	}
	put(0)

	// The old job would not mark compressed rows, so it holds them back.
	for _, role := range p.source.Roles() {
		replace(t, p.source, role, current(t))
	}
	put(1)
	for range 5 {
		p.catchUp()
	}
	awaitFormat(t, p.source, p.sourceDir, releasedFormat)

	require.NoError(t, p.backupJob.Stop(time.Minute))
	p.backupJob = p.startJob(p.source, current(t), "backup", "follow", p.url, "--interval=500ms")
	wait.Until(t, "the source compresses", func() bool {
		put(2)
		return compressedRows(ctx, t, p.source) > 0
	})
	wait.NoError(t, "a finding names the format", func() error {
		all, text, err := p.standby.Admin().Findings(ctx)
		namesFormat := func(f admin.Finding) bool {
			return f.Code == "standby-follower-blocked" && strings.Contains(f.Text, "has format 5")
		}
		if err == nil && !slices.ContainsFunc(all.Findings, namesFormat) {
			err = fmt.Errorf("the findings are %s", text)
		}
		return err
	})

	p.promote(released(t))
	p.requireServes("first")
	require.Zero(t, compressedRows(ctx, t, p.standby))
	requireEtcdRanges(ctx, t, serveEtcd(ctx, t, p.standby), 2)
}

// serveEtcd starts a gateway of the cluster's first release for the keyspace etcd, and returns its client.
func serveEtcd(ctx context.Context, t *testing.T, c *process.Cluster) *clientv3.Client {
	g, err := c.StartEtcdGateway(ctx, "etcd")
	require.NoError(t, err)
	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{g.Etcd}, Logger: zap.NewNop()})
	require.NoError(t, err)
	t.Cleanup(func() { _ = etcd.Close() }) // no call is in progress
	return etcd
}
