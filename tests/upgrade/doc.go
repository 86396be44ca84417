// Package upgrade runs released binaries and this one in the same cluster.
//
// The released binaries are built from the repository's history, each when a test first needs it.
// internal/release lists their commits. Three stores and one or three schedulers, with or without
// TLS, serve a steady load while they are upgraded one at a time. Regions split and merge meanwhile.
// No acknowledged write may be lost, and clients that retry must see no error.
//
// A cluster of the first release holds raw keys, some of which expire. No timestamp may go back,
// and among three schedulers each release leads the other. Until the last process is upgraded, no
// directory changes its format and a store can go back. Then the expired values leave the disks,
// and the cluster rejects the first release, as a store and as a scheduler. So does a transactional
// cluster. A raw cluster without expired values can still go back.
//
// A cluster of the second release has the same raw load, or runs a bank and queues in transactions
// while it collects garbage. The bank's sum must hold, the safe point must advance, and in the end
// the disks must hold only live rows. Reads on followers and stale reads must be right at every
// stage, and so must range deletions. Pessimistic locks, keyspaces and watches are rejected until the
// last process is upgraded. All processes can go back after the upgrade, until one of these is first
// used. That happens under load. The keyspace gets raw keys and transactions, and the watch must
// report the range deletions from before and after its level came into force.
//
// A cluster of the third release runs the bank with all of these features from the start. Watches
// must be right in every mixture of the two releases, and all processes can be downgraded. Puts with
// a deadline and keyspaces with a kind are rejected in every mixture, whichever store leads. After
// the upgrade they work, and the third release then rejects the directories.
//
// A cluster of the fourth release has deadlines and kinds from the start too, and is upgraded and
// downgraded. Another serves etcd's API through three gateways while it is upgraded. Its leases and
// watches must also survive the upgrade of the keyspace, which old gateways then reject.
//
// Clusters of the last release go through the same two upgrades. The one with TLS has a revoked user
// from the start.
//
// A standby of the last release follows a source of this checkout. It can be promoted in the middle of
// its upgrade, and can go back until a promotion takes a number. Its follower must stop with a finding
// before a layer of a later format. tests/standby switches between the two releases.
//
// One test upgrades this checkout to a release of the next feature level, which it derives from the
// source ([BuildLater]). The cluster must keep its features while one store holds that level back.
//
// The tests run only when FLOTILLA_BIN names the binary, as in `make upgrade`. With -short, they
// roll once from each release. The roll from the second release has transactions, TLS and three
// schedulers.
package upgrade
