package clustertime

import (
	"slices"
	"time"
)

// Tolerance is how far two dates may differ and still agree. The delay of a message counts as a date
// that is behind, so Tolerance is far above any usual delay.
const Tolerance = 3 * time.Second

// maxLead is how far the running time may be ahead of a date that is right. It begins at the stored
// timestamps, which a recovered scheduler sets ahead of its date.
const maxLead = time.Minute

// A Basis says what a result of Agree rests on.
type Basis int

const (
	// Unconfirmed means that at most half of the hosts have reported a date.
	Unconfirmed Basis = iota

	// Disputed means that most hosts have reported a date, but no majority agrees.
	Disputed

	// Majority means that most hosts agree.
	Majority
)

// Agree returns the cluster's time. running is its last result, advanced by the monotonic clock, or
// at first the time that timestamps have reached. dates has the present date of each host that has
// reported one, and hosts also counts the others.
func Agree(running time.Time, dates []time.Time, hosts int) (time.Time, Basis) {
	if 2*len(dates) <= hosts {
		return running, Unconfirmed
	}

	dates = slices.SortedFunc(slices.Values(dates), time.Time.Compare)
	median, agreeing := dates[(len(dates)-1)/2], 0
	for _, date := range dates {
		if Close(date, median) {
			agreeing++
		}
	}
	if 2*agreeing > hosts {
		return median, Majority
	}

	// One of the dates is right. A time that is too late deletes data and cannot be taken back, so the
	// earliest date wins, unless the cluster has long passed it.
	first := slices.IndexFunc(dates, func(date time.Time) bool { return running.Sub(date) <= maxLead })
	if first >= 0 && dates[first].After(running) {
		return dates[first], Disputed
	}
	return running, Disputed
}

// Close reports whether two dates agree.
func Close(a, b time.Time) bool { return a.Round(0).Sub(b.Round(0)).Abs() <= Tolerance }
