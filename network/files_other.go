//go:build !unix

package network

// FileLimit returns 0: this system has no limit that a process reaches.
func FileLimit() int { return 0 }

func openFiles() int { return 0 }
