package base

import "time"

const (
	// LogicalBits is the width of a timestamp's logical part, which is a counter. The bits above it
	// are the physical part: the scheduler's clock in Unix milliseconds.
	LogicalBits = 18

	// MaxLogical is the largest logical part.
	MaxLogical = 1<<LogicalBits - 1

	// Millisecond is the difference between two timestamps that are a millisecond apart.
	Millisecond = 1 << LogicalBits
)

// ComposeTS returns the timestamp with the given parts. It does not check their ranges.
func ComposeTS(physical, logical int64) uint64 {
	return uint64(physical)<<LogicalBits | uint64(logical)
}

// Physical returns the Unix milliseconds of a timestamp.
func Physical(ts uint64) uint64 { return ts >> LogicalBits }

// Time returns the physical part of a timestamp as a local time.
func Time(ts uint64) time.Time { return time.UnixMilli(int64(Physical(ts))) }

// DurationTS returns the difference between two timestamps that are d apart, rounded down to whole
// milliseconds. d must not be negative.
func DurationTS(d time.Duration) uint64 { return ComposeTS(d.Milliseconds(), 0) }
