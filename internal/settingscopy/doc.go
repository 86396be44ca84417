// Package settingscopy carries the copy that stores keep of what administrators have told the
// scheduler, so that a replacement for a lost scheduler learns it again.
//
//	store ── store heartbeat: the Stamp of its copy ───────────────► scheduler
//	store ◄─ response, or the region heartbeat stream: a newer Copy ─ scheduler
//
//	store ◄─ GetClusterConfig: copies are wanted ─────────────────── replacement
//	store ── PutStore: its Copy ───────────────────────────────────► replacement
//
// All of these are fields of our own in PD's messages. A scheduler sends a copy only to a store
// that has sent a stamp, and a store sends one only to a scheduler that wants it. A store does not
// interpret the body.
package settingscopy
