// Package erased defines the error for a transaction whose records a range deletion may have
// removed. Stores send it, and the client recognizes it.
package erased
