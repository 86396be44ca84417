package clustertime

import (
	"maps"
	"slices"
	"time"
)

// readingLife is how long a host's date counts. It outlasts two heartbeats of a store.
const readingLife = 30 * time.Second

// Agreement derives the cluster's time from the dates that the hosts report to the leading scheduler.
//
// It is a state machine, and reads no clock. Its methods take own, a fresh [Reading] of the leader's
// date, which also gives them the present on the monotonic clock. It is not safe for concurrent use.
type Agreement struct {
	reports map[string]Reading // by host; the date is zero if the host reports none

	running Reading // the cluster's time, if known
	known   bool    // false while the cluster has only the leader's host
	basis   Basis
	latest  Reading // the latest date of any host

	// guessed is true if the time has moved to one of the dates of hosts that disagree, after an outage.
	guessed bool
}

// NewAgreement returns an Agreement whose time continues from start until the hosts confirm another.
func NewAgreement(start time.Time, own Reading) *Agreement {
	return &Agreement{reports: make(map[string]Reading), running: own.with(start), known: true}
}

// Observe records the date of a host, or zero if that host reports none. It counts from the next Decide.
func (a *Agreement) Observe(host string, date time.Time, own Reading) {
	a.reports[host] = own.with(date)
}

// Decide updates the cluster's time. others has the hosts whose dates count, without the leader's.
func (a *Agreement) Decide(others []string, own Reading) {
	maps.DeleteFunc(a.reports, func(_ string, r Reading) bool { return own.taken.Sub(r.taken) > readingLife })

	dates, hosts := []time.Time{own.date}, 1
	for _, host := range others {
		switch r, found := a.reports[host]; {
		case !found:
			hosts++
		case !r.date.IsZero():
			dates, hosts = append(dates, r.at(own)), hosts+1
		}
	}
	if hosts == 1 {
		a.Forget()
		return
	}

	before, known := a.Time(own)
	if !known {
		before = own.date
	}
	now, basis := Agree(before, dates, hosts)
	a.running, a.known, a.basis = own.with(now), true, basis
	a.latest = own.with(slices.MaxFunc(dates, time.Time.Compare))
	a.guessed = basis != Majority && (a.guessed || !Close(before, now))
}

// Forget makes the cluster follow the leader's date, until other hosts have a part in its time.
func (a *Agreement) Forget() { a.known, a.basis = false, Unconfirmed }

// Time returns the cluster's time, unless that is simply the leader's date.
func (a *Agreement) Time(own Reading) (_ time.Time, known bool) { return a.running.at(own), a.known }

// HasBasis reports whether the cluster's time has at least the given basis.
func (a *Agreement) HasBasis(b Basis) bool { return a.basis >= b }

// Guessed reports whether the cluster's time is the date of one of several hosts that disagree.
func (a *Agreement) Guessed() bool { return a.guessed }

// Bounds returns the time by which something may be deleted, and the time from which a new deadline
// counts. They differ only without a majority. The cluster's time may then be behind after an outage,
// or may continue timestamps that were ahead of every date.
func (a *Agreement) Bounds(own Reading) (earliest, latest time.Time) {
	now, known := a.Time(own)
	switch date := a.latest.at(own); {
	case !known, a.basis == Majority && Close(own.date, now):
		return own.date, own.date
	case a.basis == Majority:
		return now, now
	case date.Before(now):
		return date, now
	default:
		return now, date
	}
}

// OwnError returns how far the leader's date is ahead of the cluster's time, or 0 if they agree.
// confirmed is false while too few hosts have reported to tell.
func (a *Agreement) OwnError(own Reading) (ahead time.Duration, confirmed bool) {
	now := a.running.at(own)
	if confirmed = a.HasBasis(Disputed); !confirmed || Close(own.date, now) {
		return 0, confirmed
	}
	return own.date.Sub(now), true
}

// IsWrong reports whether the date of another host is known to be wrong.
func (a *Agreement) IsWrong(host string, own Reading) bool {
	r := a.reports[host]
	return a.HasBasis(Disputed) && !r.date.IsZero() && !Close(r.at(own), a.running.at(own))
}

// with returns a Reading of another date, taken at the same moment as r.
func (r Reading) with(date time.Time) Reading { return Reading{date: date.Round(0), taken: r.taken} }

// at returns the date that r has reached at the moment when another Reading was taken.
func (r Reading) at(other Reading) time.Time { return r.date.Add(other.taken.Sub(r.taken)) }
