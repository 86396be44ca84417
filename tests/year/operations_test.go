//go:build linux

package year

import (
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"
)

// The planned operations, each as its page of the manual describes it.

const upgradeName = "upgrade"

func (y *year) upgrade() {
	y.during(event{name: upgradeName, limit: upgradeLimit, findings: hostDown}, func() {
		y.run("yes '' | dpkg --install new.deb")
		for _, host := range y.hosts {
			y.install("new.deb", host)
		}
		y.restartEachHost()

		// With these, the hour has as many rounds of garbage collection as a day has by default.
		y.run("flotilla config set gc.life-time=3m gc.run-interval=25s")
	})
	y.status.awaitNuisance()
}

// hostDown are the findings that the restart or the loss of a host may cause.
var hostDown = []string{"host-down", "store-down", "scheduler-down", "gateway-down", "regions-short-of-replicas"}

func (y *year) restartHosts() { y.planned("restart all hosts", y.restartEachHost, hostDown...) }

func (y *year) restartEachHost() {
	for _, host := range y.hosts {
		y.restartHost(host)
	}
}

func (y *year) restartHost(host string) {
	y.run("flotilla host can-stop %[1]s --wait && ssh root@%[1]s systemctl start flotilla-restart", host)
	y.run("ssh root@%s systemctl restart etcd", host)
}

func (y *year) renewCertificates() {
	y.planned("renew the certificates", func() {
		y.run("flotilla cert renew --dir prod")
		y.copyFolders()
	})
}

func (y *year) copyFolders() {
	for _, host := range y.hosts {
		y.run("scp -r prod/%[1]s/* root@%[1]s:/etc/flotilla/", host)
	}
}

func (y *year) replaceRunningHost() {
	old := y.hosts[0]
	y.rival.lead(old)
	y.planned("replace a running host", func() {
		y.replace(old)
		y.discard(old)
	}, replacing...)
}

// replacing adds the finding about a host that was started with the addresses of former schedulers.
var replacing = append([]string{"settings-differ"}, hostDown...)

// replace takes the old gateway away from the applications before the removal ends it.
func (y *year) replace(old string) {
	successor := y.newHost("new.deb")
	y.run("flotilla init prod --hosts %s --replace %s", successor, old)
	y.deploy(successor)
	y.setHosts(append(y.others(old), successor))

	y.rival.replace(old, successor)
	y.handOut()
	y.run("flotilla host remove %s --yes", old)
	y.copyFolders()
	y.restartHost(y.hosts[0]) // after two replacements, the status asks for this
}

func (y *year) addAndRemoveApplication() {
	y.guests++
	name := fmt.Sprint("guest", y.guests)

	y.planned("add and remove applications", func() {
		y.run("flotilla app add %[1]s && flotilla kv put visit yes --client-dir prod/%[1]s && cp -r prod/%[1]s %[1]s", name)
		y.run("flotilla app add %[1]s-etcd --etcd && cp -r prod/%[1]s-etcd .", name)
		endpoints := y.run("flotilla app list | awk '$1 == \"%s-etcd\" { print $NF }'", name)

		calls := []string{"flotilla kv get visit --client-dir " + name}
		for endpoint := range strings.SplitSeq(strings.TrimSpace(endpoints), ",") {
			calls = append(calls, curl(name+"-etcd")+` -d '{"key": "aw==", "value": "dg=="}' `+endpoint+"/v3/kv/put")
		}
		require.Len(y.t, calls, 1+len(y.hosts))
		for _, call := range calls {
			y.awaitCommand(call)
		}

		y.run("flotilla app remove %[1]s --yes --drop-keyspace && flotilla app remove %[1]s-etcd --yes", name)
		for _, call := range calls {
			y.awaitCommand("! " + call)
		}
	})
}

// undoDeletion works in the keyspace of the queue, whose own keys must stay as they are.
func (y *year) undoDeletion() {
	const prefix = "--keyspace queue --prefix archive/"
	y.planned("undo a deletion", func() {
		moment := y.run(`for n in $(seq 200); do echo "put archive/$n $$"; done | flotilla txn run --keyspace queue >/dev/null
			flotilla kv put archive/last $$ --keyspace queue --print-commit`)
		before := y.run("flotilla kv export %s", prefix)
		require.Equal(y.t, 201, strings.Count(before, "archive/"))

		y.run("flotilla kv rm %s --yes", prefix)
		require.NotContains(y.t, y.run("flotilla kv export %s", prefix), "archive/")
		y.run("flotilla undo %s --at %s --missing --yes", prefix, strings.TrimSpace(moment))
		require.Equal(y.t, before, y.run("flotilla kv export %s", prefix))
	})
}
