package readme

import (
	"fmt"
	"testing"
)

// awaitNoServices waits until nothing runs on a host, and systemd will not start anything again.
func (w *workstation) awaitNoServices(host string) {
	w.Helper()
	w.await(fmt.Sprintf(`ssh root@%s "systemctl is-active multi-user.target &&
		systemctl --no-legend --state=active,activating list-units 'flotilla*.service'" >left
		! grep flotilla left`, host))
}

// requireNoTrace checks that the cluster does not mention a host, or any removed store.
func (w *workstation) requireNoTrace(host string) {
	w.Helper()
	w.await("flotilla status", healthy, "the cluster survives the loss of 1 store or 1 scheduler.")
	w.await(fmt.Sprintf(`{ flotilla status; flotilla host list; flotilla store list; cat prod/admin/client.toml; } >shown
		flotilla balance list -o json >>shown
		! grep -e %s -e removed: -e '"stores"' shown`, host))
}

func TestProductionHostsLeaveNothingBehind(t *testing.T) {
	w := newWorkstation(t)
	w.run("flotilla init prod --backup /mnt/backups --hosts host1.test,host2.test,host3.test")
	w.run("export FLOTILLA_CLIENT_DIR=$PWD/prod/admin")
	for _, host := range []string{"host1.test", "host2.test", "host3.test"} {
		w.deploy(host, host)
	}
	w.await("flotilla status", healthy)
	w.await("flotilla backup list /mnt/backups | grep -w complete")

	// The check covers the gateways. The unit restarts what is enabled, and nothing else.
	w.run(`for host in host2.test host3.test; do
			flotilla host can-stop $host --wait
			ssh root@$host "echo FLOTILLA_ROLES=scheduler,store >/etc/flotilla/server.env && systemctl restart flotilla-server &&
				rm /etc/flotilla/server.env"
		done`)
	w.await("! flotilla host can-stop host1.test", "...no gateway on another host is ready...")
	w.run(`pids="systemctl show -p MainPID flotilla-server flotilla-backup"
		ssh root@host1.test $pids | grep . >before
		for host in host3.test host2.test host1.test; do
			flotilla host can-stop $host --wait
			ssh root@$host systemctl start flotilla-restart
		done
		! ssh root@host1.test $pids | grep -Fx -f before`)
	w.awaitServices("host2.test")

	// A running host, which leads and has the backup job, needs its successor first.
	w.await("! flotilla host remove host1.test --yes --timeout 3s", "...cannot be removed: its store runs...")
	w.await("flotilla member transfer host1.test")
	w.run("flotilla balance evict $(flotilla store list | awk '/host1.test/ { print $1 }')")
	w.run("flotilla init prod --hosts host4.test --replace host1.test | grep 'flotilla host remove host1.test'")

	// The first run is interrupted while the replicas cannot move.
	w.run("flotilla transfers limit --at-once 0")
	w.deploy("host4.test", "host4.test")
	w.await("! flotilla host remove host1.test --yes --timeout 5s", "...repeat the command to continue")
	w.run("flotilla transfers limit --reset")
	w.run("flotilla host remove host1.test --yes | grep 'The 4 certificates'")
	w.awaitNoServices("host1.test")
	w.requireNoTrace("host1.test")
	w.run("flotilla host remove host1.test --yes")

	// A lost host can leave before its successor comes, and stays out when it returns.
	w.run("power-off 10.0.0.2")
	w.run("flotilla host remove host2.test --yes | grep 'lacks a store'")
	w.run("flotilla init prod --hosts host5.test --replace host2.test")
	w.deploy("host5.test", "host5.test")
	w.run("power-on 10.0.0.2")
	w.awaitNoServices("host2.test")

	// The last of the first hosts has not received the new addresses.
	w.await("flotilla status | grep 'store host3.test:20160 was started with the former schedulers'")
	w.deploy("host3.test", "host3.test")
	w.await("flotilla status", "the cluster survives the loss of 1 store or 1 scheduler.")
	w.run("flotilla host can-stop host3.test --wait && ssh root@host3.test systemctl start flotilla-restart")
	w.requireNoTrace("host2.test")
	w.awaitServices("host4.test")
}
