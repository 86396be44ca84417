package vitals

import (
	"math"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// Vitals describe one process. A zero field is unknown, or has nothing to report.
type Vitals struct {
	Clock time.Time // when the message was sent

	// When the process's own certificate and its authority's expire, if that is soon.
	Certificate, Authority time.Time

	// Inconsistent counts the regions in which no majority of replicas has the same data, and
	// InconsistentRegion is the lowest of their ids.
	Inconsistent, InconsistentRegion uint64

	// Quarantined is the region of a replica that was quarantined a short time ago. The replica may have
	// been replaced since.
	Quarantined uint64

	// Unsecured means that a scheduler cannot enforce the rights of users, although they are on.
	Unsecured bool
}

// Our field numbers, far above kvproto's. Times are in Unix milliseconds.
const (
	clockField protowire.Number = iota + 50_340
	certificateField
	authorityField
	inconsistentField
	inconsistentRegionField
	quarantinedField
	unsecuredField
)

// Append adds the fields of v that are not zero to a message's unknown fields.
func Append(b []byte, v Vitals) []byte {
	number := func(field protowire.Number, n uint64) {
		if n != 0 {
			b = protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), n)
		}
	}
	moment := func(field protowire.Number, t time.Time) { number(field, uint64(max(t.UnixMilli(), 0))) }
	moment(clockField, v.Clock)
	moment(certificateField, v.Certificate)
	moment(authorityField, v.Authority)
	number(inconsistentField, v.Inconsistent)
	number(inconsistentRegionField, v.InconsistentRegion)
	number(quarantinedField, v.Quarantined)
	if v.Unsecured {
		number(unsecuredField, 1)
	}
	return b
}

// Of returns the vitals in a message's unknown fields.
func Of(fields []byte) Vitals {
	number := func(field protowire.Number) uint64 {
		n, _, _ := unknown.Find(fields, field)
		return n
	}
	moment := func(field protowire.Number) time.Time {
		if n := number(field); n != 0 && n <= math.MaxInt64 {
			return time.UnixMilli(int64(n)).UTC()
		}
		return time.Time{}
	}
	return Vitals{
		Clock: moment(clockField), Certificate: moment(certificateField), Authority: moment(authorityField),
		Inconsistent: number(inconsistentField), InconsistentRegion: number(inconsistentRegionField),
		Quarantined: number(quarantinedField), Unsecured: number(unsecuredField) != 0,
	}
}

// CountInconsistent adds a region to those that are inconsistent.
func (v *Vitals) CountInconsistent(region uint64) {
	if v.Inconsistent++; v.Inconsistent == 1 || region < v.InconsistentRegion {
		v.InconsistentRegion = region
	}
}

// Certificates is the result of security.TLS.ExpiresSoon. It may be nil.
type Certificates func(now time.Time) (own, authority time.Time)

// At returns the vitals that every kind of process has.
func At(now time.Time, expiresSoon Certificates) Vitals {
	v := Vitals{Clock: now}
	if expiresSoon != nil {
		v.Certificate, v.Authority = expiresSoon(now)
	}
	return v
}
