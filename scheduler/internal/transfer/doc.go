// Package transfer describes the replicas that are on their way to a store, and the limits under
// which they are copied.
package transfer
