//go:build !unix

package pebbledb

// openFiles returns how many files pebble may keep open.
func openFiles() int { return mostOpenFiles }
