// Package oldcopy defines the fields by which a store detects that its disk was restored from an
// older copy, and by which the scheduler distinguishes its replicas from other quarantined ones.
//
//	store ── StoreHeartbeat: position of its Raft log ───► scheduler, which keeps the highest
//	store ◄── GetStore: that position, at the next start ── scheduler
//	store ── PeerReport: marked as an older copy ─────────► scheduler, for a recovery
//	store ── StoreReport: complete, and ever restored ────► scheduler, for a recovery
//
// All of it travels in fields that PD's messages do not have; other programs ignore them.
package oldcopy
