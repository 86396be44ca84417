//go:build linux

package standby

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/process"
)

const clockDifference = time.Second

func TestTheSourceIsLost(t *testing.T) {
	eachSeed(t, func(p *pair) {
		l := &loss{
			pair:          p,
			sourceServes:  p.random.IntN(2) == 0,
			withURL:       p.random.IntN(2) == 0,
			killPromotion: p.random.IntN(2) == 0,
		}
		l.follow()
		l.cutOffSource()
		l.promoteStandby()
		l.checkPromotion()
		l.moveApplications()
	})
}

// loss is the state of a story in which the standby replaces a source that was not demoted.
type loss struct {
	*pair
	sourceServes  bool // the source loses only its backup job, and continues to serve
	withURL       bool // the follower is lost too, and the promotion reads the backups
	killPromotion bool

	kubernetes    *kubernetes
	load          *load
	paused        *process.Role    // the first follower
	restartSource func() error     // nil if the source serves
	earliest      client.Timestamp // the promotion must reach this moment of the source

	promotionBegan time.Time
	promotedAt     client.Timestamp // the printed moment of the source
	promoted       contents
}

func (l *loss) follow() {
	l.kubernetes = startKubernetes(l.source, l.source.etcdApp())
	changes := l.prepareChanges(l.kubernetes)
	l.load = l.startLoad(l.source)

	l.beginFollowing()
	l.standby.requireClosed(isStandby)
	l.standby.requireShutOut(reportsApp, isStandby)
	l.compareWhileFollowing()

	takeover := l.random.IntN(len(changes))
	for i, c := range changes {
		if i == takeover {
			l.pauseFollower()
		}

		l.during(l.nextFaults(), func() {
			l.logf("%s", c.name)
			c.do()
		})
		l.standby.requireClosed(isStandby)
		l.kubernetes.scale()

		// Without a comparison, the next faults meet a standby that is still behind.
		if l.random.IntN(3) == 0 {
			l.compareWhileFollowing()
		}
	}

	l.kubernetes.awaitPods(l.kubernetes.scale())
	l.load.awaitProgress()
	l.prune()
}

// pauseFollower stops the follower, most likely while it writes, and starts a second one.
func (l *loss) pauseFollower() {
	before := lastMoment(l.standby.follower)
	wait.Until(l.t, "the follower works", func() bool { return lastMoment(l.standby.follower) > before })
	l.aimAtStep()
	l.paused = l.standby.follower
	require.NoError(l.t, l.paused.Pause())

	l.logf("the follower is paused, and a second one starts")
	l.standby.follower = l.startFollower(l.standby, "second-follower", l.source)
	wait.Until(l.t, "the second follower takes over", func() bool {
		require.NoError(l.t, l.standby.follower.Exited())
		return lastMoment(l.standby.follower) != 0
	})
}

// cutOffSource ends the backups at a random moment, while the applications and the controllers write.
func (l *loss) cutOffSource() {
	if l.withURL {
		what, _ := l.killInStep(l.standby.follower)
		l.logf("%s for good", what)
		l.pause(3 * time.Second)
	}
	replicas := l.kubernetes.scale()
	l.pause(time.Second)

	require.NoError(l.t, l.source.backupJob.Kill())
	l.logf("the source loses its backup job")

	// The informers now see changes that the standby will lack. The controllers must finish, because they
	// would wait five minutes for the event of a write that was lost.
	l.kubernetes.awaitPods(replicas)
	l.kubernetes.awaitPods(l.kubernetes.scale())
	l.load.awaitProgress()

	if !l.sourceServes {
		var what string
		what, l.restartSource = l.kill(l.source, l.source.Roles()...)
		l.logf("%s", what)
	}
	l.load.stop()

	l.earliest = lastMoment(l.standby.follower)
	if l.withURL {
		l.earliest = lastMoment(l.source.backupJob)
	}
}

func (l *loss) promoteStandby() {
	args := []string{"standby", "promote", "--yes", "--clock-difference=" + clockDifference.String()}
	if l.withURL {
		args = append(args, l.source.url(), "--identity="+l.identity)
	}
	l.standby.requireClosed(isStandby)
	l.promotionBegan = time.Now()

	if l.killPromotion {
		l.interruptPromotion(args)
	}

	l.promotedAt = l.promote(args...).Timestamp
	require.GreaterOrEqual(l.t, l.promotedAt, l.earliest, "the promotion has left out layers")
}

// interruptPromotion kills a promotion while it applies the last layers, or at about the end of its
// wait for the clocks, when it begins to change the etcd keyspaces.
func (l *loss) interruptPromotion(args []string) {
	const waitForClocks = clockDifference + 3*time.Second

	first := l.standby.startJob("first-promotion", []string{"admin"}, args...)
	var role *admin.Standby
	wait.Until(l.t, "the promotion begins", func() bool {
		require.NoError(l.t, first.Exited())
		role = l.standby.role()
		return role.Role != admin.RoleStandby
	})

	waitEnds := role.Since.Add(waitForClocks)
	if l.random.IntN(2) == 0 {
		time.Sleep(time.Until(waitEnds)) //sleep: the seed chooses the moment
		l.pause(25 * time.Millisecond)
	} else {
		l.pause(150 * time.Millisecond)
	}
	require.NoError(l.t, first.Kill())
	l.logf("the promotion is killed after %.2f s, in the role %s", time.Since(role.Since).Seconds(), l.standby.role().Role)

	// After its wait, the promotion may have sent the request that opens the cluster.
	if role.Role == admin.RolePromoting && time.Now().Before(waitEnds) {
		l.standby.requireClosed(isStandby)
	}
}

func (l *loss) checkPromotion() {
	if l.restartSource != nil {
		require.NoError(l.t, l.restartSource())
		l.source.awaitReady()
	}
	l.promoted = l.comparePromoted(l.promotedAt)
	l.logf("%d acknowledged transfers came after the printed moment", l.bank.forgetAfter(l.promotedAt))
	l.writer.requireRenewedLease(l.standby, l.promotionBegan)
	l.standby.requireShutOut(reportsApp, isRevoked)

	require.NoError(l.t, l.paused.Resume())
	wait.Until(l.t, "the paused follower ends", func() bool { return hasEnded(l.paused) })
	require.NoError(l.t, l.paused.Exited())

	now := l.standby.now()
	l.requireSame(l.promoted.withoutExpired(now.Time()), l.standby.contents(now).withoutExpired(now.Time()),
		"after the paused follower has continued")
}

// moveApplications also checks the fencing tokens and the revisions, whose workers know the source's last ones.
func (l *loss) moveApplications() {
	// The API server has run until now, because informers pause for up to a minute after a long absence.
	require.NoError(l.t, errors.Join(l.kubernetes.server.Kill(), l.source.Kill()))
	l.kubernetes.startServer(l.standby, l.standby.etcdApp())

	load := l.startLoad(l.standby)
	load.awaitProgress()

	l.kubernetes.awaitRenewal()
	for range 2 {
		l.kubernetes.awaitPods(l.kubernetes.scale())
	}

	load.stop()
	l.bank.awaitExpiry(l.standby, l.promoted[bankApp])
	now := l.standby.now()
	l.bank.audit(l.standby.rows(bankApp, now), now)
	l.logf("the applications and Kubernetes work at %s", l.standby.name)
}
