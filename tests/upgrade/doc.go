// Package upgrade runs the last release and this checkout in the same cluster.
//
// The release is built from the repository's history, and internal/release names its commit. No test
// builds an earlier one: cmd/flotilla/cli opens the recorded data of those. Three stores and one or
// three schedulers, with or without TLS, serve a steady load while they are upgraded one at a time,
// and downgraded again. Regions split and merge meanwhile. No acknowledged write may be lost, and
// clients that retry must see no error.
//
// A raw cluster holds keys of which some expire. No timestamp may go back, and among three schedulers
// each release leads the other. The expired values must leave the disks.
//
// A transactional cluster runs a bank and queues while it collects garbage. The bank's sum must hold,
// the safe point must advance, and in the end the disks must hold only live rows. Reads on followers,
// stale reads, pessimistic locks, keyspaces, deadlines, range deletions and watches must be right in
// every mixture of the two releases.
//
// Another cluster serves etcd's API through three gateways. Its leases and watches must survive the
// upgrade of the keyspace's rows, and that of the servers: stores first, gateways first, host by host,
// and with one store down. In a production cluster, tokens and revocations must stay in force.
//
// A cluster below level 8 must reach that level by itself while one of its stores is down. That store
// is rejected with an older release, and rejoins with this one.
//
// A standby of the last release follows a source of this checkout. It can be promoted in the middle of
// its upgrade, and can go back until a promotion takes a number. Its follower must stop with a finding
// before a layer of a later format. tests/standby switches between the two releases.
//
// One test upgrades this checkout to a release of the next feature level, which it derives from the
// source ([BuildLater]). The cluster must keep its features while one store holds that level back.
//
// The tests run only when FLOTILLA_BIN names the binary, as in `make upgrade`. With -short, they
// leave out most shapes of clusters and most downgrades.
package upgrade
