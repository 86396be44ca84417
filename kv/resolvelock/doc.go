// Package resolvelock lets a store end locks, acting as a client of its own cluster.
//
// It does so for expired locks that a client cannot resolve (resolve.go), for the users who may only
// read or back up (delegate.go), and before the deletion of a range (finish.go).
//
// The package also decides when an expired lock must not end yet (grace.go).
package resolvelock
