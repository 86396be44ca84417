// Package standby switches applications between two clusters of real processes.
// `make campaign NAME=standby` runs it, on Linux, with kube-apiserver, kube-controller-manager,
// haproxy, python3 and node on PATH.
//
// Each cluster is the one that `flotilla init` writes, with TLS, permissions and an authority of its
// own. The first two stories have faults, and run once for each seed. Their backups are encrypted, and
// go to an S3 service in the test's process. The chain changes every 15 seconds. A bank, a lock and a
// client of etcd's API work at the cluster that serves.
//
// # The loss of the source
//
// Kubernetes also runs on the source. In an order that the seed chooses, the test creates and drops
// keyspaces, deletes ranges, revokes a user, and undoes mistakes, also in Kubernetes's keyspace. Each of
// these changes meets two faults: a process of either cluster, the backup job or the follower is
// killed, or S3 fails. One follower is paused until after the promotion, and another takes its place.
//
// The source then loses its backup job, and Kubernetes makes changes that no backup has. The seed chooses
// whether the source is killed, whether the promotion has the URL, and whether its first attempt is killed.
//
// # The planned switch
//
// Both clusters run a backup job and a follower all the time. After some faults, the applications move
// to the standby under load, and later back again.
//
// # Checks of both stories
//
//   - A standby equals the source's snapshot of the moment that it names, in all keyspaces and with
//     deadlines. This is checked after each promotion, and now and then while the follower is stopped.
//   - etcd's keys keep their revisions, and a lease gets its full time again.
//   - The bank's balances follow from its ledger, which has every transfer that was acknowledged up to
//     that moment. After a planned switch, the ledger has all acknowledged transfers.
//   - Applications can neither read nor write a standby or a demoted cluster. A revoked user stays out.
//   - Fencing tokens and revisions exceed the source's, and keys expire after the promotion.
//   - Kubernetes's controllers are never restarted. They keep their lease, and scale a Deployment.
//
// # Applications that follow
//
// The sites are paired, and their jobs have the default settings. A bank in each of Go, Python and
// TypeScript also watches the ledger and holds a lock. Two banks use one client folder, and the third a
// token. Kubernetes uses our file for HAProxy. None of them is restarted or configured again during a
// rehearsal, a planned switch, the way back, the loss of a site and its return.
//
//   - A planned switch pauses each bank for at most 20 seconds, and loses no acknowledged transfer.
//   - The balances follow from the ledger, which has no transfer that was reported as failed.
//   - After each switch, each watch reports a reset and then equals the site's ledger, and each lock is
//     lost. Kubernetes has its objects, takes writes, and scales a Deployment.
//   - A certificate and a token that were revoked before a switch stay out, in both directions.
//   - Neither the rehearsal nor the site that returns gets a write, even from a new client.
//   - The site that returns demotes itself within 30 seconds, keeps its keys, and has the finding.
//
// # Two releases
//
// In the manual's order, the load moves from 0.6.0 to an upgraded standby, and the old site is upgraded
// before the way back. In the other order, the old follower stops with a finding, and continues after its
// upgrade without a reload. The sites are then paired, and one client follows a further switch.
//
// # Limits
//
// Both clusters share a clock, so the test does not show that --clock-difference suffices. A seed
// repeats the choices, but not their timing. After a failure, the test names the directory with the logs.
//
//	make campaign NAME=standby FLAGS="-seed 7 -seeds 1 -run Lost"
//	make campaign NAME=standby FLAGS="-run Follow"
//	make campaign NAME=standby FLAGS="-plant -run Planted"
package standby
