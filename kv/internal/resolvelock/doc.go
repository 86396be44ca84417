// Package resolvelock lets a store end an expired lock, acting as a client of its own cluster.
//
// Only the locks of a faulty client need this, so no connection or cache is kept between calls.
package resolvelock
