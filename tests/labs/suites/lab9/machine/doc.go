// Package machine describes what the store of lab 9 runs on: two disks, a network and a scheduler.
// It also has the commands and messages that the store receives.
//
// The simulation and the real processes each supply a [Machine] and drive a [Store]. They call the
// store from one goroutine, so it needs no lock. Descriptors, entries, keys and values are shared:
// copy one before you change it.
package machine
