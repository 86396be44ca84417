//go:build !linux

package main

// evict does nothing: only on Linux do stores of all sizes read from the disk.
func evict(string) error { return nil }
