package readme

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const (
	hostsPage = "docs/run/hosts.md"
	healthy   = "cluster ... (transactional) is healthy: 3 stores up, ..."
)

// sectionOf returns the recipe below a heading of a page.
func (w *workstation) sectionOf(page, heading string) *recipe {
	_, _, recipes := manual(w.T)
	i := slices.IndexFunc(recipes, func(r *recipe) bool { return r.page == page && r.heading == heading })
	if i < 0 {
		w.Fatalf("%s has no section %q with commands", page, heading)
	}
	check(w.T, recipes[i].err())
	return recipes[i]
}

// follow does the steps as they are written.
func (w *workstation) follow(steps ...step) {
	w.Helper()
	for _, s := range steps {
		w.Logf("%s: %s %s", s.place, s.text, s.arg)
		switch {
		case s.action == typeIn, s.action == prepare && s.arg == "":
			repeat(w.T, s, func() (string, error) { return w.try(s.text) }, strings.TrimSpace)
		case s.action == byHand && s.text == "lose" && s.arg == "host":
			w.run("power-off " + s.machines[0])
		case s.action != skip && s.action != compare:
			w.Fatalf("%s: the test in namespaces cannot do this step", s.place)
		}
	}
}

// run runs a script that must succeed at once.
func (w *workstation) run(script string) {
	w.Helper()
	w.follow(step{place: "run", action: typeIn, text: script})
}

// await repeats a script until it succeeds and prints the lines.
func (w *workstation) await(script string, lines ...string) {
	w.Helper()
	w.follow(step{place: "await", action: prepare, text: script, shows: strings.Join(lines, "\n")})
}

// deploy copies a folder of prod to a host, and starts its services.
func (w *workstation) deploy(folder, host string) {
	w.Helper()
	w.run(fmt.Sprintf(`scp -r prod/%[1]s/* root@%[2]s:/etc/flotilla/
		ssh root@%[2]s systemctl enable --now --no-block $(cat prod/%[1]s/services)`, folder, host))
}

// awaitServices waits until every service of a host's folder runs, and none as root.
func (w *workstation) awaitServices(host string) {
	w.Helper()
	w.await(fmt.Sprintf(`for unit in $(cat prod/%[1]s/services); do
			ssh root@%[1]s systemctl is-active $unit
			pid=$(ssh root@%[1]s systemctl show --value -p MainPID $unit)
			[ -z "$pid" ] || ssh root@%[1]s stat -c %%U /proc/$pid | grep -x flotilla
		done`, host))
}

// awaitRejection waits until the server of a host says that it has the folder of another.
func (w *workstation) awaitRejection(folder, host string) {
	w.Helper()
	w.await("ssh root@"+host+" journalctl -u flotilla-server", "...this file is for the host "+folder+",...")
}

func TestProductionPage(t *testing.T) {
	w := newWorkstation(t)
	w.follow(w.sectionOf(hostsPage, "Restore into a new cluster").allSteps()...)

	for _, host := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.4", "10.0.0.5"} {
		w.awaitServices(host)
	}
	w.await("flotilla member list --client-dir prod/admin", "10.0.0.4 https://10.0.0.4:2379 up...")
	w.await("ssh root@10.0.0.1 journalctl -o cat -u flotilla-backup-check", "...is intact...")
	w.await("flotilla status --client-dir prod/admin", "the last check of /mnt/backups passed at...")
}

func TestProductionFolderOnWrongHost(t *testing.T) {
	w := newWorkstation(t)
	w.run("flotilla init prod --hosts 10.0.0.1,10.0.0.2,10.0.0.3")
	w.deploy("10.0.0.1", "10.0.0.2")
	w.awaitRejection("10.0.0.1", "10.0.0.2")

	// The mistake leaves nothing behind that is in the way of the right folder.
	for _, host := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"} {
		w.deploy(host, host)
	}
	w.await("flotilla status --client-dir prod/admin", healthy)
	w.awaitServices("10.0.0.2")

	w.follow(w.sectionOf(hostsPage, "A host does not start").steps...)
}

func TestProductionWithNames(t *testing.T) {
	w := newWorkstation(t)
	hosts := []string{"host1.test", "host2.test", "host3.test"}
	w.run("flotilla init prod --zones a,b,c --backup /mnt/backups --hosts " + strings.Join(hosts, ","))
	w.run("export FLOTILLA_CLIENT_DIR=$PWD/prod/admin")

	w.deploy("host3.test", "host2.test")
	w.awaitRejection("host3.test", "host2.test")

	for _, host := range hosts {
		// Debian gives a machine's own name this address.
		w.run(fmt.Sprintf(`ssh root@%[1]s "sed -i 's/.* %[1]s/127.0.1.1 %[1]s/' /etc/hosts"`, host))
		w.deploy(host, host)
	}
	w.await("flotilla status", healthy)

	const curl = "curl -sS --fail-with-body --cacert prod/shop/ca.pem --cert prod/shop/cert.pem --key prod/shop/key.pem "
	w.run("flotilla app add shop")
	w.run(curl + "-X PUT -d paid 'https://host2.test:8379/v1/kv/order/1?keyspace=shop'")
	w.await("flotilla backup list /mnt/backups | grep -w complete")

	// The services return after a power cut, here with renewed certificates.
	w.run("flotilla cert renew --dir prod && scp -r prod/host1.test/* root@host1.test:/etc/flotilla/")
	w.run("power-off 10.0.0.1 && power-on 10.0.0.1")
	w.awaitServices("host1.test")
	w.await(curl+"'https://host1.test:8379/v1/kv/order/1?keyspace=shop'", "...paid...")
	w.run("ssh root@host1.test systemctl start flotilla-backup-check")

	// Removing the package ends them for good.
	w.run(`ssh root@host1.test preremove.sh remove
		ssh root@host1.test "systemctl --no-legend list-units 'flotilla*'; find /etc/systemd -name 'flotilla*'" >left
		! grep . left`)
}
