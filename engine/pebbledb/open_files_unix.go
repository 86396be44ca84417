//go:build unix

package pebbledb

import "syscall"

// openFiles returns how many files pebble may keep open. Every flush leaves a value file, and a
// scan visits all of them in turn, so pebble's default is too few from 15 GB on. Most of the
// process's limit is left to connections and to other stores.
func openFiles() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return leastOpenFiles
	}
	return int(min(max(limit.Cur/4, leastOpenFiles), mostOpenFiles))
}

const leastOpenFiles = 1000 // pebble's default
