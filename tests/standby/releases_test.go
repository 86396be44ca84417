//go:build linux

package standby

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/release"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/process"
	"github.com/flotillakv/flotilla/tests/upgrade"
)

// earlierRelease has standbys, but neither numbered promotions nor shared credentials.
const earlierRelease = "0.6.0"

// shortInterval keeps the many waits for a layer short.
const shortInterval = "--interval=1s"

func TestAPairWithOneSiteOfAnEarlierRelease(t *testing.T) {
	requireCampaign(t)
	older, current := earlierBinary(t), currentBinary(t)
	t.Run("standby first", func(t *testing.T) {
		p := initPair(t, older, current)
		load := p.switchLoad(p.startUnderLoad())

		// The upgraded site now compresses etcd's values, so the way back needs the other upgrade.
		p.upgrade(p.standby)
		p.reload()
		p.switchAndPair(load)
	})
	t.Run("source first", func(t *testing.T) {
		p := initPair(t, older, older)
		load := p.startUnderLoad()
		p.upgrade(p.source)
		p.standby.awaitFinding("standby-follower-blocked")

		p.upgrade(p.standby)
		p.catchUp()
		p.switchAndPair(load)
	})
}

func earlierBinary(t *testing.T) string {
	if *earlier != "" {
		return *earlier
	}

	all := release.All()
	commit := all[slices.IndexFunc(all, func(r release.Release) bool { return r.Number == earlierRelease })].Commit
	binary := filepath.Join(t.TempDir(), "flotilla")
	require.NoError(t, upgrade.Build(binary, commit))
	return binary
}

func (p *pair) startUnderLoad() *load {
	p.startSites()
	load := p.startLoad(p.source)
	p.startAllServices(shortInterval)
	return load
}

// switchAndPair switches between two upgraded sites, and then shares the credentials.
func (p *pair) switchAndPair(load *load) {
	load = p.switchLoad(load)
	p.reload()

	// A site that was promoted without a number finds the other's earlier promotion, and must not yield to it.
	wait.Until(p.t, "the source has the highest number", func() bool { return p.source.role().Number >= p.standby.role().Number })
	p.compareWhileFollowing()
	load.awaitProgress()
	require.Equal(p.t, admin.RoleServing, p.source.role().Role)

	p.shareCredentials()
	p.restartServers(p.standby)
	p.restartServers(p.source)
	p.catchUp()
	load.stop()

	c := p.source.dial(bankApp, client.Options{})
	load = newLoad(p.t)
	load.repeat(p.bank.teller(c, p.random.Uint64()), c.Close)
	load.awaitProgress()
	p.handOver()
	load.awaitProgress()
	load.stop()

	now := p.standby.now()
	p.bank.audit(p.standby.rows(bankApp, now), now)
	p.writer.requireAll(p.standby.servedEtcdRows())
}

// upgrade restarts a site's servers with this checkout's binary, and then its jobs.
func (p *pair) upgrade(s *site) {
	s.binary = currentBinary(p.t)
	p.restartServers(s)

	require.NoError(p.t, errors.Join(s.backupJob.Stop(wait.Deadline), s.follower.Stop(wait.Deadline)))
	s.startServices(shortInterval)
	p.logf("%s is upgraded", s.name)
}

// restartServers restarts one host after another with the site's binary. The host of the jobs is the last.
func (p *pair) restartServers(s *site) {
	for host := range slices.Backward(s.Hosts) {
		s.run("host", "can-stop", s.Hosts[host], "--wait")
		for _, r := range []*process.Role{s.Members[host].Role, s.Stores[host], s.Gateways[host].Role} {
			require.NoError(p.t, r.Stop(wait.Deadline))
			r.Path = s.binary
			require.NoError(p.t, r.Restart())
		}
		s.awaitReady()
	}
}
