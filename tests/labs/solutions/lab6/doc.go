// Package lab6 is a store's half of two-phase commit. Requests may be lost, late or repeated.
//
// steps.go decides about one key at a time. Part 6b, in latches.go and executor.go, serves
// concurrent requests with several keys.
package lab6
