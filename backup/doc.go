// Package backup copies the keys of a running cluster to a directory or to S3, and restores them.
//
// [Create] adds a backup to a URL, which is a directory's path or s3://bucket/prefix. [List],
// [Verify] and [Prune] look after the backups there, and need no cluster. [Restore] loads one into an
// empty range of a cluster of any size and engine. All of them use the public protocol.
// [OpenSnapshot] reads the keys of a keyspace or a prefix without restoring them.
//
// # Keyspaces
//
// A backup has one keyspace, or the keys of V1 clients with a prefix, or the whole cluster with its
// keyspaces and rights. While rights are on, the last needs an administrator. Create fails before it
// copies anything if it may not read all that belongs into the backup.
//
// # What a backup shows
//
// A backup of a transactional cluster shows one timestamp, which a service safe point keeps readable
// while Create runs. A backup of raw keys is not one moment: each key has a value that it held during
// the backup, and no key that existed throughout is missing.
//
// Keys of both kinds keep their times of expiry, which are absolute. A restore leaves out those that
// are overdue, unless it has [RestoreOptions].NoExpiry.
//
// If the deletion of a range takes transactional keys before they are read, Create starts again.
//
// # Chains
//
// A chain is a full backup of a transactional cluster, and layers with all later changes.
// [CreateIncremental] adds one layer, and [Follow] adds one every ten seconds. Restore can then
// select a time between the chain's beginning and its end. Only these two functions leave a hold on the
// safe point, so the cluster keeps old versions until the next layer, [Release], or the hold's expiry.
//
// The deletion of a range also removes its history. The times between the last changes that a chain
// has copied and such a deletion cannot be restored for the deleted keys. A store that has
// restarted in between reports their whole regions.
//
// # Standbys
//
// [FollowAsStandby] applies a chain to a second cluster as it grows, and [Promote] lets that cluster
// serve. [Demote] stops the first cluster for a switch without a loss, and [ReloadStandby] makes it the
// standby in its turn.
//
// # Interruptions
//
// Create and Restore keep a small journal in [Options].StateDir. After an error, a canceled context or
// the death of the process, a call with the same arguments continues where the last one stopped.
// An interrupted layer is written again.
//
// A backup exists once its manifest does, which is written last. FORMAT.md describes the files.
package backup
