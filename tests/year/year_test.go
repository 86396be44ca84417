//go:build linux

package year

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// In the long form, rounds of events begin for so long, and then nothing happens for so long.
const eventfulTime, quietTime = 35 * time.Minute, 18 * time.Minute

// A year is the campaign's cluster with all that uses and watches it.
type year struct {
	*site
	random *rand.Rand
	pulses *pulses
	status *statusLog
	usage  *usageLog
	rival  *rival

	kubernetes  *kubernetes
	bank        *bank
	queue       *queue
	coordinator *coordinator
	nuisance    *nuisance

	guests int // the number of applications that have been added
	report []row
}

var events = map[string]func(*year){
	"renew":        (*year).renewCertificates,
	"restart":      (*year).restartHosts,
	"replace":      (*year).replaceRunningHost,
	"applications": (*year).addAndRemoveApplication,
	"undo":         (*year).undoDeletion,
	"lose":         (*year).replaceLostHost,
	"power":        (*year).cutPower,
	"kill":         (*year).killProcesses,
	"pause":        (*year).pauseHost,
	"fill":         (*year).fillDisk,
	"cut":          (*year).cutLink,
	"isolate":      (*year).isolateHost,
	"ahead":        (*year).setDateAhead,
	"back":         (*year).setDateBack,
}

// live runs the campaign on the workstation.
func live(t *testing.T) {
	y := &year{site: newSite(t), random: rand.New(rand.NewPCG(*seed, 0)), pulses: new(pulses)}
	t.Cleanup(y.printReport)
	began := time.Now()

	y.found()
	y.upgrade()
	for first := true; first || !testing.Short() && time.Since(began) < eventfulTime; first = false {
		for _, name := range y.round() {
			require.Contains(t, events, name)
			events[name](y)
		}
	}
	if !testing.Short() {
		y.rest()
	}
	y.restore()
}

// rest lets nothing happen. The nuisance writes nearly all bytes, and each host stores them.
func (y *year) rest() {
	before := y.nuisance.written.Load()
	y.planned("a quiet time", func() { y.pass(quietTime) })

	written := float64(y.nuisance.written.Load()-before) / (1 << 20)
	y.usage.requireLevel(y.t, quietTime, written*float64(len(y.hosts)))
}

// round returns each event once, and a third replacement. Those take the oldest host, so none remains.
func (y *year) round() []string {
	if *only != "" {
		return strings.Split(*only, ",")
	}

	names := slices.Sorted(maps.Keys(events))
	names = append(names, []string{"replace", "lose"}[y.random.IntN(2)])
	y.random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names
}

// found starts the cluster and its applications, with the last release.
func (y *year) found() {
	y.run("dpkg --install old.deb && install -d -o flotilla /mnt/backups")
	y.startCluster("prod", "old.deb", "--backup /mnt/backups")
	y.rival = startRival(y.site, y.pulses)

	y.run(`flotilla app add bank && flotilla app add queue
		for app in kube coordinator nuisance; do flotilla app add $app --etcd; done`)

	y.kubernetes = newKubernetes(y.site, y.pulses)
	y.bank = newBank(y.site, y.pulses)
	y.queue = newQueue(y.site, y.pulses)
	y.coordinator = newCoordinator(y.t, y.pulses, coordinatorName)
	y.nuisance = newNuisance(y.site)
	y.startApplications()

	y.awaitCalm()
	y.pulses.take() // the applications have begun one after another
	y.status, y.usage = startStatusLog(y.site), startUsageLog(y.site)
}

func (y *year) startApplications() {
	y.kubernetes.start()
	y.bank.start()
	y.queue.start()
	y.coordinator.start(y.etcdConfig("coordinator"))
	y.nuisance.start()
	y.pulses.await(y.t, time.Now())
}

// stopApplications also checks that their watches have seen all acknowledged writes.
func (y *year) stopApplications() {
	y.nuisance.stop()
	y.coordinator.stop()
	y.queue.stop()
	y.bank.stop()
	y.kubernetes.stop()
}

// handOut gives the applications the present addresses. TiKV's client finds them by itself.
func (y *year) handOut() {
	y.coordinator.client.SetEndpoints(y.endpoints("coordinator")...)
	y.queue.useGateways()
	y.kubernetes.replace()
}

// restore loses the cluster after its backup has caught up. The applications then continue in a new
// one, and notice any acknowledged write that it lacks.
func (y *year) restore() {
	y.stopApplications()
	y.rival.stop()
	y.status.stop()
	y.usage.stop()

	y.awaitCalm()
	for _, host := range y.hosts {
		y.discard(host)
	}

	y.startCluster("prod2", "new.deb", "")
	began := time.Now()
	y.run("flotilla restore /mnt/backups --apply-settings && flotilla app folders")
	y.t.Logf("the restore took %.0f s", time.Since(began).Seconds())

	y.startApplications()
	y.kubernetes.rescale()
	y.stopApplications()
	y.run("flotilla status --check")
}
