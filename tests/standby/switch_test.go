//go:build linux

package standby

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAPlannedSwitchAndTheWayBack(t *testing.T) {
	eachSeed(t, func(p *pair) {
		load := p.startLoad(p.source)
		p.beginFollowing("--wait")

		// These two wait for the switch.
		p.startBackupJob(p.standby)
		p.source.follower = p.startFollower(p.source, "follower", p.standby, "--wait")

		load = p.switchAfterFaults(load)

		p.source.createKeyspace("late", "--kind=transactional")
		p.source.fill("late", "new/", 100)
		p.source.run("access", "revoke", "--user", reportsApp, "--yes")
		p.standby.run("standby", "reload", "--yes")
		p.compareWhileFollowing()

		load = p.switchAfterFaults(load)
		p.source.requireShutOut(reportsApp, isRevoked)

		load.stop()
		now := p.source.now()
		p.bank.audit(p.source.rows(bankApp, now), now)
		p.writer.requireAll(p.source.servedEtcdRows())
	})
}

// switchAfterFaults lets the seed choose the faults, and whether the promotion has the URL.
func (p *pair) switchAfterFaults(old *load) *load {
	p.during(p.nextFaults(), func() {})
	if p.random.IntN(2) == 0 {
		return p.switchLoad(old, p.source.url(), "--identity="+p.identity)
	}
	return p.switchLoad(old)
}

// handOver runs the two commands of a planned switch.
func (p *pair) handOver(promoteArgs ...string) moment {
	began := time.Now()
	p.source.run("standby", "demote", "--yes")
	p.logf("%s is demoted after %.1f s", p.source.name, time.Since(began).Seconds())

	result := p.promote(append([]string{"standby", "promote", "--planned", "--yes"}, promoteArgs...)...)
	require.True(p.t, result.SourceDemoted)
	return result
}

// switchLoad demotes the source under its load, and promotes the standby. It returns the load there.
func (p *pair) switchLoad(old *load, promoteArgs ...string) *load {
	p.standby.requireClosed(isStandby)
	old.awaitProgress()
	p.pause(time.Second)

	began := time.Now()
	result := p.handOver(promoteArgs...)

	// The load has kept trying the old site, so the comparison with its present finds any late write.
	old.stop()
	p.source.requireClosed(isDemoted)
	promoted := p.comparePromoted(result.Timestamp)
	now := p.source.now()
	p.requireSame(p.source.contents(now), promoted, fmt.Sprint("of the present in ", p.source.name))
	p.bank.audit(promoted[bankApp], now)
	p.writer.requireAll(promoted[kubeApp])
	p.writer.requireRenewedLease(p.standby, began)

	p.source, p.standby = p.standby, p.source
	load := p.startLoad(p.source)
	load.awaitProgress()
	p.standby.requireClosed(isDemoted)
	return load
}
