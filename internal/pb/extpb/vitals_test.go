package extpb

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestVitalsArriveAsTheyWereSent(t *testing.T) {
	require.Empty(t, withVitals(nil, Vitals{}))
	require.Zero(t, vitalsOf(nil), "an earlier release")

	regions := Vitals{Quarantined: 8, Unsecured: true}
	for _, id := range []uint64{9, 4, 7} {
		regions.CountInconsistent(id)
	}
	at := time.UnixMilli(1_800_000_000_123).UTC()
	fields := withVitals(withVitals(nil, regions), Vitals{Clock: at, Certificate: at.Add(time.Hour), Authority: at.Add(-time.Hour)})
	require.Equal(t, Vitals{at, at.Add(time.Hour), at.Add(-time.Hour), 3, 4, 8, true}, vitalsOf(fields), "two parts of a store add to one heartbeat")
}

func FuzzVitals(f *testing.F) {
	f.Add(withVitals(nil, Vitals{Clock: time.Unix(1, 0), Inconsistent: 2}))
	f.Fuzz(func(t *testing.T, fields []byte) {
		v := vitalsOf(fields)
		require.Equal(t, v, vitalsOf(withVitals(nil, v)))
	})
}

func withVitals(f GetMembersResponseFields, v Vitals) []byte {
	f.AddVitals(v)
	return f
}

func vitalsOf(f GetMembersResponseFields) Vitals { return f.Vitals() }
