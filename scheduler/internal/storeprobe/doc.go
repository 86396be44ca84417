// Package storeprobe notices within seconds that a store has stopped answering, which its missing
// heartbeats show only much later.
package storeprobe
