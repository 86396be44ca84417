//go:build !race

package testlength

// Race reports whether the race detector is on.
const Race = false
