package network

import (
	"cmp"
	"slices"
	"time"
)

const (
	// lowLimit is the limit for open files below which a process warns: a store with some hundred
	// gigabytes has thousands of files.
	lowLimit = 4096

	// mostReserved is the largest number of descriptors that are kept free.
	mostReserved = 1024
)

// descriptors counts the file descriptors of the process.
type descriptors struct {
	limit int // for the process; 0: none
	files int // open, apart from client connections
	conns int // of clients
}

// surplus returns how many connections must be closed, so that a quarter of the limit, or
// mostReserved, is free for new files. Some connections always stay, so that the process still
// serves.
func (d descriptors) surplus() int {
	if d.limit == 0 {
		return 0
	}
	over := d.conns - d.room()
	if over <= 0 {
		return 0
	}
	return max(over, d.conns/100) // at least 1%, because each search sorts them all
}

// room returns how many connections may stay open.
func (d descriptors) room() int {
	return max(d.limit-max(d.files, d.limit/4)-d.reserve(), d.limit/16)
}

// ConnectionLimit returns how many connections the ports of Listen keep open in a process with few
// files, or 0 if that cannot be known.
func ConnectionLimit() int { return descriptors{limit: FileLimit()}.room() }

func (d descriptors) reserve() int { return min(d.limit/4, mostReserved) }

// lookInterval returns the time between two counts of the open files. The reserve lasts that long
// while the process opens a thousand files a second.
func (d descriptors) lookInterval() time.Duration {
	return time.Duration(max(10, d.reserve())) * time.Millisecond
}

// crowded reports whether there are so many connections that the files must be counted.
func (d descriptors) crowded() bool { return d.limit > 0 && d.conns > d.limit/8 }

// heard records when a connection last received data.
type heard struct {
	conn   *conn
	at     time.Duration
	member bool
}

// longestSilent returns the n connections that have been silent for longest, those of
// members of the cluster only after all others.
func longestSilent(all []heard, n int) []heard {
	slices.SortFunc(all, func(a, b heard) int {
		if a.member != b.member {
			if b.member {
				return -1
			}
			return 1
		}
		return cmp.Compare(a.at, b.at)
	})
	return all[:min(n, len(all))]
}
