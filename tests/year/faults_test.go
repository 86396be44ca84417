//go:build linux

package year

import (
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// A fault lasts at least so long, which is longer than every lease and lock.
const faultTime = 25 * time.Second

var linkDown = append([]string{"link-broken"}, hostDown...)

// victim returns the host of the schedulers' leader in half of the cases, and any host otherwise.
func (y *year) victim() string {
	host := y.hosts[y.random.IntN(len(y.hosts))]
	if y.random.IntN(2) == 0 {
		s, err := fetchStatus()
		require.NoError(y.t, err)
		host = s.leader()
	}
	y.rival.lead(host)
	return host
}

// endure waits until `flotilla status` names the fault, and lets that last for its time.
func (y *year) endure(host, finding string) {
	began := time.Now()
	y.status.awaitFinding(host, finding, began)
	y.pass(time.Until(began.Add(faultTime)))
	y.pulses.await(y.t, time.Now())
}

// replaceLostHost has two events, because the replacement is a planned operation again.
func (y *year) replaceLostHost() {
	old := y.hosts[0]
	y.rival.lead(old)
	y.judged(event{name: "lose a host", limit: lossLimit, silent: true, hosts: []string{old}, findings: hostDown}, func() {
		y.discard(old)
		y.endure(old, "store-down")
	})
	y.planned("replace the lost host", func() { y.replace(old) }, replacing...)
}

func (y *year) cutPower() {
	host := y.victim()
	y.during(event{name: "cut a host's power", limit: lossLimit, silent: true, hosts: []string{host}, findings: hostDown}, func() {
		y.powerOff(host)
		y.endure(host, "store-down")
		y.run("power-on %s", host)
	})
}

// killProcesses leaves the restart to systemd.
func (y *year) killProcesses() {
	host := y.victim()
	y.during(event{name: "kill a host's processes", limit: lossLimit, hosts: []string{host}, findings: hostDown}, func() {
		y.run("ssh root@%s systemctl kill --signal KILL 'flotilla-*.service' etcd", host)
		y.pass(lockTime)
	})
}

func (y *year) pauseHost() {
	host := y.victim()
	y.during(event{name: "pause a host", limit: lossLimit, silent: true, hosts: []string{host}, findings: hostDown}, func() {
		y.run("suspend %s on", host)
		y.endure(host, "store-down")
		y.run("suspend %s off", host)
	})
}

// fillDisk leaves nothing free, as another program would. The manual says to start what has exited.
func (y *year) fillDisk() {
	host := y.victim()
	findings := append([]string{"disk-full", "disk-filling"}, hostDown...)
	y.during(event{name: "fill a disk", limit: lossLimit, hosts: []string{host}, findings: findings}, func() {
		y.run("fallocate --length %s /disks/%s/filler || true", diskSize, host)
		y.endure(host, "disk-full|store-down")
		y.run("rm /disks/%[1]s/filler && ssh root@%[1]s systemctl start $(cat prod/%[1]s/services) etcd", host)
	})
}

func (y *year) cutLink() {
	host := y.victim()
	other := y.others(host)[y.random.IntN(len(y.hosts)-1)]
	e := event{name: "cut the link between two hosts", limit: cutLimit, hosts: []string{host, other}, findings: linkDown}
	y.during(e, func() {
		y.setLinks("on", host, other)
		y.endure(host, "link-broken")
		y.setLinks("off", host, other)
	})
}

// isolateHost leaves the host within the reach of the applications. etcd's client sends it every third
// request, until the gateway sends it away.
func (y *year) isolateHost() {
	host := y.victim()
	y.during(event{name: "cut a host off from the others", limit: cutLimit, hosts: []string{host}, findings: linkDown}, func() {
		y.setLinks("on", host, y.others(host)...)
		y.endure(host, "store-down")
		require.Contains(y.t, y.run("%s https://%s:%d/v3/kv/range -d '{}' 2>&1 || true", curl("prod/kube"), host, ports["kube"]), "use another")
		y.setLinks("off", host, y.others(host)...)
	})
}

func (y *year) setLinks(cut, host string, others ...string) {
	y.run("for other in %s; do cut-link %s $other %s; done", strings.Join(others, " "), host, cut)
}
