// Package refusal lets a region's leader report why it rejects a command of the scheduler. PD's
// protocol has no field for that.
//
//	scheduler ── command, marked (Mark) ──────► store
//	scheduler ◄── next report, with a Refusal ── store
//
// Both travel in an unknown field, which protobuf keeps and other programs ignore. A command
// without a mark, as pd-server sends it, is rejected silently.
package refusal
