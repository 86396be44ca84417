// Package year puts what happens to a production cluster in a year into an hour.
// `make campaign NAME=year` runs it, as root on Linux, with kube-apiserver and
// kube-controller-manager on PATH.
//
// The hosts are those of package machines. Each has a disk of its own, and runs the deb package under
// systemd. The test types only commands of the manual. It starts the cluster with the package of the
// last release, and upgrades it. In an order that the seed chooses, it then renews the certificates,
// replaces every host, restarts hosts, adds and removes applications, undoes a deletion, fills a disk,
// cuts links, kills and pauses hosts, and lets a host's date jump ahead and back. At the end it
// restores the backup into a new cluster.
//
// The hosts share the kernel's clock. So before its date jumps, a host restarts with the program of the
// folder stepped in place of the package's binary. Only amd64 has these two events.
//
// # Applications
//
// These run all the time, and continue in the new cluster:
//
//   - Kubernetes counts in a ConfigMap, which it watches, and scales a Deployment.
//   - A bank moves money with TiKV's client-go.
//   - A queue over HTTP has jobs with claims that expire, a watch, and a lock.
//   - A nuisance leaks clients, leaves watches unread, and tries the keyspaces of the others.
//   - A program on etcd's client counts, watches and holds a lease.
//
// The hosts also run an etcd of three members, with a second API server and a second copy of that last
// program. Its leader is on the host that a fault hits, because each host of Flotilla leads
// something too.
//
// # Checks
//
//   - No acknowledged write, event, lock or lease is lost. The API server may tell its watch to list
//     again only after a broken link, and only if the API server on etcd did so during the same event.
//   - A wrong date deletes no key and no old version, delays no expiry, and moves no timestamp.
//   - No caller of an application waits between two successes for longer than the event allows:
//     2 seconds for a planned operation, 7 for the loss of a host, and 15 for a broken link.
//     Kubernetes gets 14 if a host falls silent, for the reason in ADR 0079. The upgrade gets 5.
//   - `flotilla status` always responds, names the nuisance and each fault that lasts, and has no
//     other finding that the event does not explain. During a fault it blames no other host.
//   - Disk, memory and CPU level off in the quiet time before the restore. The short form has none.
//
// The limits are real times, so the machine must have two cores to spare. The run ends with a table of
// the pauses. After a failure, it names the directory with the logs.
//
//	make campaign NAME=year FLAGS="-seed 7"
//	make campaign NAME=year FLAGS="-short -events pause,cut"
package year
