// Package retired holds the logs of destroyed and merged replicas until they can be deleted.
//
// A replica's range is free once the apply worker has written its tombstone and deleted its
// rows, or has given them to a merge's target. Its log must stay until the engine has made
// that durable: a crash may lose the tombstone, and the replica then returns as it was and
// needs its log. Until the log is deleted, the store admits no other peer of the region.
//
// destroy.go and merge.go of raftstore/peer describe the earlier steps.
package retired
