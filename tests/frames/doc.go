// Package frames lets stores that a test steps by hand receive messages as running stores do.
//
// A message with a compact form is encoded and decoded by package raftframe, and then takes the
// short path through the store. Every other message takes the general path.
package frames
