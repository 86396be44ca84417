package upgrade_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/process"
)

// pairFormat is the format of a cluster whose promotion has a number.
const pairFormat = 10

// A standbyPair is a source of this checkout, and a standby that begins at release 0.6.0.
type standbyPair struct {
	t                   *testing.T
	source, standby     *process.Cluster
	dir                 string // of the standby
	url                 string
	backupJob, follower *process.Process
}

func startStandbyPair(t *testing.T) *standbyPair {
	p := &standbyPair{t: t, url: t.TempDir()}
	p.source, _, _ = start(t, current(t), 1)
	p.standby, _, p.dir = start(t, released(t), 3)

	p.write("first")
	p.backupJob = p.startJob(p.source, current(t), "backup", "follow", p.url, "--interval=500ms")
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
	awaitFormat(t, p.standby, p.dir, pairFormat)

	require.NoError(t, p.standby.Stop(30*time.Second))
	requireRefusedDirectories(t, p.standby, released(t), fmt.Sprintf("format %d is newer than %d", pairFormat, releasedFormat))
}

// The finding appears after a minute, during which the test is idle.
func TestAnOlderFollowerStopsBeforeALaterFormat(t *testing.T) {
	t.Parallel()
	p := startStandbyPair(t)
	p.write("second")
	p.catchUp()
	require.NoError(t, p.backupJob.Stop(time.Minute))
	appendLayerOfNextFormat(t, p.url)

	wait.NoError(t, "a finding names the format", func() error {
		all, text, err := p.standby.Admin().Findings(t.Context())
		namesFormat := func(f admin.Finding) bool {
			return f.Code == "standby-follower-blocked" && strings.Contains(f.Text, fmt.Sprint("has format ", nextLayerFormat))
		}
		if err == nil && !slices.ContainsFunc(all.Findings, namesFormat) {
			err = fmt.Errorf("the findings are %s", text)
		}
		return err
	})

	p.promote(released(t))
	p.requireServes("first", "second")
}

// nextLayerFormat is the first format of a layer that release 0.6.0 cannot read.
const nextLayerFormat = 5

// appendLayerOfNextFormat adds a layer to the only chain at a URL. No release writes that format yet,
// so only the first line is real.
func appendLayerOfNextFormat(t *testing.T, url string) {
	layers, err := filepath.Glob(filepath.Join(url, "*", "layer-*"))
	require.NoError(t, err)
	require.NotEmpty(t, layers)

	const body = "{}\n"
	name := filepath.Join(filepath.Dir(layers[0]), fmt.Sprintf("layer-%08d", len(layers)+1))
	text := fmt.Appendf(nil, "flotilla layer %d %x\n%s", nextLayerFormat, sha256.Sum256([]byte(body)), body)
	require.NoError(t, os.WriteFile(name, text, 0o600))
}
