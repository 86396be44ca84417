package vitals

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestVitalsArriveAsTheyWereSent(t *testing.T) {
	require.Empty(t, Append(nil, Vitals{}))
	require.Zero(t, Of(nil), "an earlier release")

	regions := Vitals{Quarantined: 8, Unsecured: true}
	for _, id := range []uint64{9, 4, 7} {
		regions.CountInconsistent(id)
	}
	at := time.UnixMilli(1_800_000_000_123).UTC()
	fields := Append(Append(nil, regions), Vitals{Clock: at, Certificate: at.Add(time.Hour), Authority: at.Add(-time.Hour)})
	require.Equal(t, Vitals{at, at.Add(time.Hour), at.Add(-time.Hour), 3, 4, 8, true}, Of(fields), "two parts of a store add to one heartbeat")
}

func TestAQuarantineIsReportedForAMinute(t *testing.T) {
	var last LastQuarantine
	at := time.Unix(1_800_000_000, 0)
	require.Zero(t, last.Region(at))
	last.Note(7, at)
	require.EqualValues(t, 7, last.Region(at.Add(time.Minute)))
	require.Zero(t, last.Region(at.Add(61*time.Second)))
}

func FuzzOf(f *testing.F) {
	f.Add(Append(nil, Vitals{Clock: time.Unix(1, 0), Inconsistent: 2}))
	f.Fuzz(func(t *testing.T, fields []byte) {
		v := Of(fields)
		require.Equal(t, v, Of(Append(nil, v)))
	})
}
