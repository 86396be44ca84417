package command

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

func TestTheFormsOfAt(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	noon := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	now := client.TimestampOf(noon) - 100
	at := func(text string) (client.Timestamp, error) {
		m, err := parseMoment(text, berlin)
		if err != nil {
			return 0, err
		}
		return m.Resolve(now)
	}
	ago := func(d time.Duration) client.Timestamp { return client.TimestampOf(noon.Add(-d)) }
	for text, want := range map[string]client.Timestamp{
		fmt.Sprint(now - 1):                   now - 1,
		"0s":                                  now,
		"5m":                                  ago(5 * time.Minute),
		"1d12h ago":                           ago(36 * time.Hour),
		"-5m":                                 ago(5 * time.Minute),
		"1h30m ago":                           ago(90 * time.Minute),
		"2026-12-01T11:00:00Z":                ago(time.Hour),
		"2026-12-01t11:59:59.75z":             ago(250 * time.Millisecond),
		"2026-12-01 06:00:00-05:00":           ago(time.Hour),
		"2026-12-01T06:00:00-0500":            ago(time.Hour),
		"2026-12-01T12:00:00":                 ago(time.Hour),
		"2026-12-01 12:00":                    ago(time.Hour),
		"2026-12-01 11:00 utc":                ago(time.Hour),
		"2026-12-01  06:00:00 -0500":          ago(time.Hour),
		"2026-12-01 16:30 +05:30":             ago(time.Hour),
		"2026-12-01 20:00 Asia/Tokyo":         ago(time.Hour),
		"2026/12/01 06:59:59.750 -05:00":      ago(250 * time.Millisecond),
		"[2026/12/01 11:00:00.000 +00:00]":    ago(time.Hour),
		`"2026/12/01 16:30:00.000 +05:30"`:    ago(time.Hour),
		"2026/12/01 12:00:00":                 ago(time.Hour),
		"2026-12-01":                          ago(13 * time.Hour),
		WallTime(noon.Add(-time.Millisecond)): ago(time.Millisecond),
	} {
		got, err := at(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for text, want := range map[string]string{
		"":                     "not a timestamp",
		"yesterday":            "not a timestamp",
		"01/02/2026":           "not a timestamp",
		"0":                    "too small",
		"5":                    "too small",
		"1796126400000":        "too small",
		"+5m":                  "in the future",
		fmt.Sprint(now + 1):    "in the future",
		"2026-12-01T12:00:02Z": "in the future",
		"9999-01-01":           "in the future",
		"0001-01-01T00:00:00Z": "begin in 1970",
		"900000h":              "begin in 1970",
		"2026-12-01 06:00 CST": "unknown or ambiguous",
		"2026-12-01 06:00 PM":  "unknown or ambiguous",
		"2026-12-01 06:00 A/B": "unknown or ambiguous",
		"10 minutes ago":       "like 5m",
		"2026-10-25 02:30":     "add its zone",
		"2026-03-29 02:30":     "add its zone",

		"2026-04-05 01:45 Australia/Lord_Howe": "add its zone",
	} {
		_, err := at(text)
		require.ErrorContains(t, err, want, text)
	}
}

func TestAnUnknownLocalZoneIsNotUTC(t *testing.T) {
	for tz, known := range map[string]bool{"": true, "UTC": true, ":UTC": true, "UTC0": true, "Europe/Berln": false, "UTC+2": false, "CET-1CEST": false} {
		local := localZone(time.UTC, tz)
		_, err := parseMoment("2026-12-01 12:00", local)
		require.Equal(t, known, err == nil, "TZ=%s: %v", tz, err)
		for _, text := range []string{"5m", "2026-12-01 12:00Z", "2026-12-01 12:00 Asia/Tokyo"} {
			_, err := parseMoment(text, local)
			require.NoError(t, err)
		}
	}
}

func TestOnlyATimestampNamesAMomentWhileTimestampsStandStill(t *testing.T) {
	ahead := time.Now().AddDate(0, 0, 30)
	now := client.TimestampOf(ahead)
	check := func(text string, advance time.Duration) error {
		var m Moment
		require.NoError(t, m.Set(text))
		return m.CheckClock(t.Context(), now, func(context.Context) (client.Timestamp, error) {
			return client.TimestampOf(ahead.Add(advance)), nil
		})
	}
	require.ErrorContains(t, check("5m", 0), "stand still")
	require.ErrorContains(t, check(WallTime(time.Now()), 0), "stand still")
	require.NoError(t, check(fmt.Sprint(now), 0))
	require.NoError(t, check("5m", time.Second), "this machine's clock is behind")
}
