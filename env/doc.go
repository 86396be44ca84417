// Package env abstracts the world of a loop or a blocking task: clock, sleep, new tasks and
// randomness. Every package may import it; it imports none of ours.
//
// Real is the world itself. Virtual is a world whose clock moves only when a
// test says so. Coroutines is a world for simulations: one task runs at a time, a seed
// draws which, and time passes when none can run. Code that waits by Sleep, Event, Mutex and
// WithTimeout only is the same in all of them.
//
// Deterministic packages (raft, raftstore/peer, raftstore/apply) do not use it:
// they are told the time and given their source of randomness.
package env
