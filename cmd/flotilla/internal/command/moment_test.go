package command

import (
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
	} {
		_, err := at(text)
		require.ErrorContains(t, err, want, text)
	}
}
