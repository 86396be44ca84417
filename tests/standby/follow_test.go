//go:build linux

package standby

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// The manual promises these times.
const (
	longestPlannedPause = 20 * time.Second
	longestSelfDemotion = 30 * time.Second
)

func TestApplicationsFollowTheSiteThatServes(t *testing.T) {
	requireCampaign(t)
	f := &following{pair: initPair(t, currentBinary(t), currentBinary(t))}
	f.shareCredentials()
	f.startSites()
	f.source.run("access", "token", "enable")

	// The first site issues both credentials, so the second site revokes one that it has not issued.
	first, second := f.source.addCredentials("first"), f.source.addCredentials("second")
	f.startAllServices()
	f.startApplications()
	f.rehearse()

	first.revokeAt(f.source)
	f.switchAsPlanned()
	first.requireStatus(f.source, http.StatusUnauthorized, http.StatusForbidden)
	second.requireStatus(f.source, http.StatusOK)
	f.reload()

	second.revokeAt(f.source)
	f.switchAsPlanned()
	for _, c := range []credentials{first, second} {
		c.requireStatus(f.source, http.StatusUnauthorized, http.StatusForbidden)
	}
	f.reload()

	f.bringBack(f.loseSource())
}

// following is the state of a story in which no application is restarted or configured again.
type following struct {
	*pair
	programs   []*program
	kubernetes *kubernetes
	objects    []string // the paths of the config maps that Kubernetes must have
}

func (f *following) startApplications() {
	f.kubernetes = startKubernetes(f.source, f.startProxy())
	f.programs = f.startPrograms()
	for _, b := range f.programs {
		b.await(f.began, 1, "locked")
		b.requireWatchEquals(f.source)
	}
	f.requireWorking()
	f.logf("the banks and Kubernetes work at %s", f.source.name)
}

// requireWorking checks that all applications can write, and that Kubernetes has kept its objects.
func (f *following) requireWorking() {
	f.t.Helper()
	for _, b := range f.programs {
		b.awaitTransfer()
	}

	name := fmt.Sprint("object-", len(f.objects))
	f.kubernetes.await(http.MethodPost, configMaps, fmt.Sprintf(`{"metadata": {"name": %q}}`, name), http.StatusCreated, http.StatusConflict)
	f.objects = append(f.objects, configMaps+"/"+name)
	for _, path := range f.objects {
		f.kubernetes.await(http.MethodGet, path, "", http.StatusOK)
	}
	require.Contains(f.t, f.source.rows(kubeApp, f.source.now()), "/registry/configmaps/default/"+name)
}

// requireFollowed checks the applications after a switch that began at a moment.
func (f *following) requireFollowed(began time.Time) {
	f.t.Helper()
	f.requireWorking()
	f.logf("the banks and Kubernetes write to %s", f.source.name)

	for _, b := range f.programs {
		b.await(began, 1, "reset")
		b.requireWatchEquals(f.source)
		b.await(began, 1, "lost")
		b.await(began, 1, "locked")
		f.logf("the bank in %s has paused for %.1f s; %d transfers have failed, and %d have an unknown outcome",
			b.Name, b.longestPause(began).Seconds(), len(b.since(began, "failed")), len(b.since(began, "unknown")))
	}
	f.kubernetes.awaitPods(f.kubernetes.scale())
}

// audit checks a site's ledger, which must have the transfers that were acknowledged between two moments.
func (f *following) audit(s *site, from, to time.Time) {
	f.t.Helper()
	rows := s.rows(bankApp, s.now())
	f.bank.auditBalances(rows)
	for _, b := range f.programs {
		require.Empty(f.t, b.missingFrom(rows, from, to), "%s lacks acknowledged transfers", s.name)
	}
}

// requireNotChosen checks the probes of the site that should not serve. A new client with that site's own
// folder must choose the other site too.
func (f *following) requireNotChosen() {
	f.t.Helper()
	for _, g := range f.standby.Gateways {
		require.Equal(f.t, http.StatusServiceUnavailable, get(f.t, f.standby.TLS, g, "/serving", ""))
	}

	key := fmt.Sprint("newcomer/", time.Now().UnixNano())
	f.standby.run("kv", "put", key, "written", "--client-dir", f.standby.Path(bankApp))
	require.Contains(f.t, f.source.rows(bankApp, f.source.now()), key)
}

// requireAttractsNobody also checks that the site still has the keys of an earlier time, after all
// applications have written.
func (f *following) requireAttractsNobody(since client.Timestamp) {
	f.t.Helper()
	f.requireNotChosen()
	f.requireWorking()

	now := f.standby.now()
	before, after := f.standby.contents(since).withoutExpired(now.Time()), f.standby.contents(now).withoutExpired(now.Time())
	require.Empty(f.t, differences(before, after), "%s has got writes", f.standby.name)
}

func (f *following) rehearse() {
	began := time.Now()
	f.promote("standby", "promote", "--rehearsal", "--yes")
	f.requireAttractsNobody(f.standby.now())

	f.standby.run("standby", "demote", "--yes")
	f.reload()

	require.Equal(f.t, admin.RoleServing, f.source.role().Role)
	f.audit(f.source, f.began, time.Now())
	for _, b := range f.programs {
		require.Empty(f.t, slices.Concat(b.since(began, "reset"), b.since(began, "lost")), "the bank in %s has noticed the rehearsal", b.Name)
	}
}

func (f *following) switchAsPlanned() {
	f.requireWorking()
	began := time.Now()
	f.handOver()
	f.source, f.standby = f.standby, f.source

	f.requireFollowed(began)
	f.audit(f.source, f.began, time.Now())
	for _, b := range f.programs {
		assert.LessOrEqual(f.t, b.longestPause(began), longestPlannedPause, "the pause of the bank in %s", b.Name)
	}
}

// An outage is the loss of a site.
type outage struct {
	began   time.Time
	restart func() error // starts the servers, but not the jobs
}

// loseSource kills the source, which has transfers that no backup has, and promotes the standby.
func (f *following) loseSource() outage {
	backedUp := time.Now()
	f.catchUp()
	require.NoError(f.t, errors.Join(f.source.backupJob.Kill(), f.source.follower.Kill()))
	for _, b := range f.programs {
		b.awaitTransfer()
	}

	began := time.Now()
	what, restart := f.kill(f.source, f.source.Roles()...)
	f.logf("%s", what)
	promotionBegan := time.Now()
	f.promote("standby", "promote", "--yes")
	f.source, f.standby = f.standby, f.source

	f.requireFollowed(began)
	f.audit(f.source, f.began, backedUp)
	f.audit(f.source, promotionBegan.Add(time.Second), time.Now()) // a bank may be late in reporting the last transfer

	rows := f.source.rows(bankApp, f.source.now())
	for _, b := range f.programs {
		require.NotEmpty(f.t, b.missingFrom(rows, backedUp, began), "the watch in %s had no lost transfer to forget", b.Name)
	}
	return outage{began, restart}
}

// bringBack starts the lost site again, as after a power cut.
func (f *following) bringBack(o outage) {
	old, began := f.standby, time.Now()
	require.NoError(f.t, o.restart())
	old.awaitReady()

	// Without its follower, the site cannot know about the promotion yet.
	f.requireNotChosen()
	require.Equal(f.t, admin.RoleServing, old.role().Role)

	old.startServices()
	wait.Until(f.t, "the old site demotes itself", func() bool { return old.role().Role == admin.RoleDemoted })
	took := time.Since(began)
	f.logf("%s has demoted itself %.1f s after the start of its servers", old.name, took.Seconds())
	assert.LessOrEqual(f.t, took, longestSelfDemotion)

	old.awaitFinding("cluster-demoted-itself")
	f.requireAttractsNobody(client.TimestampOf(began))
	f.audit(old, f.began, o.began)
	f.audit(f.source, began, time.Now())
}

func (s *site) awaitFinding(code string) {
	s.t.Helper()
	wait.NoError(s.t, s.name+" has the finding "+code, func() error {
		all, text, err := s.Admin().Findings(s.t.Context())
		if err == nil && !slices.ContainsFunc(all.Findings, func(f admin.Finding) bool { return f.Code == code }) {
			err = fmt.Errorf("it has %s", text)
		}
		return err
	})
}
