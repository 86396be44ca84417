// Package enginewatch polls a store's engine at every tick. It passes the engine's debt on to the
// throttle, and keeps the engine's size and slow score for the store's heartbeats.
//
// The watch is a loop of its own, because an engine on a slow disk may answer slowly, and ticks and
// heartbeats must not wait.
package enginewatch
