// Package keys defines the keys of a store's own state in the Local column family.
//
// Every region of a store has two keys there: its region state (its descriptor) and its
// apply state (how far its log has been applied). Both begin with the same nine bytes,
// so that one scan over Regions finds everything a start needs, region by region in the
// order of their ids, and one range delete over Region removes a region. User keys live
// in other column families and cannot collide.
//
// The keys are on disk and never change their meaning. FORMAT.md describes them and a
// golden test pins them.
//
// The package also names where every region's log begins (InitialIndex, InitialTerm),
// because the log and the apply state must agree on it. Packages raftstore and
// raftstore/apply define the values.
package keys
