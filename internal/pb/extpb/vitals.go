package extpb

import (
	"math"
	"time"
)

// Vitals are what the scheduler's findings need to know of a process. A store sends them in its
// heartbeat, and a scheduler in its list of members. A zero field is unknown, or has nothing to
// report.
type Vitals struct {
	Clock time.Time // when the message was sent

	// When the process's own certificate and its authority's expire, if that is soon.
	Certificate, Authority time.Time

	// Inconsistent counts the regions in which no majority of replicas has the same data, and
	// InconsistentRegion is the lowest of their ids.
	Inconsistent, InconsistentRegion uint64

	// Quarantined is the region of a replica that was quarantined a short time ago. The replica may
	// have been replaced since.
	Quarantined uint64

	// Unsecured means that a scheduler cannot enforce the rights of users, although they are on.
	Unsecured bool
}

// AddVitals adds the fields of v that are not zero, so several parts of a store can add theirs.
func (f *StoreStatsFields) AddVitals(v Vitals) {
	unlessZero := func(add func(uint64), n uint64) {
		if n != 0 {
			add(n)
		}
	}

	unlessZero(f.AddClock, toMillis(v.Clock))
	unlessZero(f.AddCertificateExpiry, toMillis(v.Certificate))
	unlessZero(f.AddAuthorityExpiry, toMillis(v.Authority))
	unlessZero(f.AddInconsistent, v.Inconsistent)
	unlessZero(f.AddInconsistentRegion, v.InconsistentRegion)
	unlessZero(f.AddQuarantinedRegion, v.Quarantined)
	if v.Unsecured {
		f.AddUnsecured(true)
	}
}

// Vitals returns the vitals of a store.
func (f *StoreStatsFields) Vitals() Vitals {
	return Vitals{
		Clock:              fromMillis(f.Clock()),
		Certificate:        fromMillis(f.CertificateExpiry()),
		Authority:          fromMillis(f.AuthorityExpiry()),
		Inconsistent:       f.Inconsistent(),
		InconsistentRegion: f.InconsistentRegion(),
		Quarantined:        f.QuarantinedRegion(),
		Unsecured:          f.Unsecured(),
	}
}

// AddVitals adds the vitals of a scheduler, which have the same numbers as those of a store.
func (f *GetMembersResponseFields) AddVitals(v Vitals) { (*StoreStatsFields)(f).AddVitals(v) }

// Vitals returns the vitals of a scheduler.
func (f *GetMembersResponseFields) Vitals() Vitals { return (*StoreStatsFields)(f).Vitals() }

func toMillis(t time.Time) uint64 { return uint64(max(t.UnixMilli(), 0)) }

func fromMillis(n uint64) time.Time {
	if n == 0 || n > math.MaxInt64 {
		return time.Time{}
	}
	return time.UnixMilli(int64(n)).UTC()
}

// CountInconsistent adds a region to those that are inconsistent.
func (v *Vitals) CountInconsistent(region uint64) {
	v.Inconsistent++
	if v.Inconsistent == 1 || region < v.InconsistentRegion {
		v.InconsistentRegion = region
	}
}

// Certificates is the result of security.TLS.ExpiresSoon. It may be nil.
type Certificates func(now time.Time) (own, authority time.Time)

// VitalsAt returns the vitals that every kind of process has.
func VitalsAt(now time.Time, expiresSoon Certificates) Vitals {
	v := Vitals{Clock: now}
	if expiresSoon != nil {
		v.Certificate, v.Authority = expiresSoon(now)
	}
	return v
}
