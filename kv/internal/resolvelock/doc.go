// Package resolvelock lets a store end locks, acting as a client of its own cluster.
//
// Only the locks of a faulty client (resolve.go) and the deletion of a range (finish.go) need this,
// so no connection is kept between calls.
package resolvelock
