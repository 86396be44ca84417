// Package catalog keeps the catalog of keyspaces and rights on the scheduler.
//
// The leader's [Keeper] stores each change, hands it to the stores that poll, and carries out the
// steps that package lifecycle decides. Every member's [Follower] reads the stored catalog.
//
// The stores' copies outlive the scheduler. One that replaces a lost scheduler, or finds that a store
// is ahead of it, adopts the highest revision that the stores offer. Until it has heard enough of
// them it returns [ErrUnknown], changes nothing, and lets no regions merge. Any new leader may run on
// an old copy of its disk, so it hears the running stores before its first change.
package catalog
