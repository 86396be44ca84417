package usage

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// run calls do once a second, and returns the report after the last call.
func run(m *Meter, d time.Duration, do func()) (r Report) {
	for range d / time.Second {
		time.Sleep(time.Second) //sleep: the time is virtual
		do()
		r = m.Report()
	}
	return r
}

func TestAMeterReportsTheLastMinuteAndHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		m, token := NewMeter(slog.New(slog.NewTextHandler(&log, nil))), Credential{Serial: "1f", Token: true}
		run(m, 2*time.Hour, func() { m.Served("shop") })
		report := run(m, 8*time.Minute, func() {
			m.Failed("shop")
			m.Rejected("shop", token, TokenExpired)
		})

		u := report[0]
		require.InEpsilon(t, 3600+480, u.LastHour.Requests, 0.02)
		require.EqualValues(t, 480, u.LastHour.Errors)
		require.InEpsilon(t, 1, float64(u.Recent.Rejected)/u.RecentSpan.Seconds(), 0.02)
		require.Equal(t, 8*time.Minute, *u.ServedAgo)
		require.Equal(t, []Rejection{{TokenExpired, 480, 479 * time.Second, 0, token}}, u.Rejections)
		require.Equal(t, 2, strings.Count(log.String(), "user=shop reason=token-expired"))
		require.Equal(t, report, Decode(report.Encode()))

		require.Empty(t, run(m, 11*time.Minute, func() {})[0].Rejections)
		require.Empty(t, run(m, time.Hour, func() {}))
	})
}

func TestMetersAndReportsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMeter(slog.New(slog.DiscardHandler))
		for i := range 2 * MaxUsers {
			m.Served(fmt.Sprint(i))
		}
		require.Len(t, m.Report(), MaxUsers)

		report := run(m, 70*time.Second, func() { m.Served("late") })
		require.Len(t, report, 1, "idle users give way")
		require.Equal(t, "late", report[0].Name)
	})

	large := make(Report, 2*MaxUsers)
	large[0].Name = strings.Repeat("x", MaxNameBytes+1)
	large[1].Rejections = []Rejection{{Reason: "of a newer release"}, {Reason: Revoked}}
	decoded := Decode(large.Encode())
	require.Len(t, decoded, MaxUsers)
	require.Equal(t, User{Rejections: []Rejection{{Reason: Revoked}}}, decoded[0])
	require.Nil(t, Decode([]byte("{")))
}
