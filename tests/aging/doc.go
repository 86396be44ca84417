// Package aging runs both engines against a model, with their real background work.
//
// Other tests use young engines, which have hardly compacted. Here memtables and tables are small,
// so an engine goes through thousands of compactions. Each one is written in bursts and trickles,
// with overwrites, deletes, range deletes, short and separated values, old snapshots, flushes,
// requested compactions and restarts. Every read and scan must match the model.
//
// Some engines live for the whole run. Others are replaced by new ones again and again, because the
// first compactions differ from all later ones. The pauses are real, since Badger chooses tables by
// their age and the brake slows compactions by the clock.
//
// The seed decides the operations, but not when the background work meets them. The test runs for
// 20 seconds, and with make campaign NAME=aging for 50 minutes.
package aging
