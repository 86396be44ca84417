// Package resolvelock lets a store end locks, acting as a client of its own cluster.
//
// Only expired locks that a client cannot resolve (resolve.go), the locks that a backup's user may
// not resolve (delegate.go) and the deletion of a range (finish.go) need this, so no connection is
// kept while there is no work.
//
// The package also decides when an expired lock must not end yet (grace.go).
package resolvelock
