package quantity_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/quantity"
)

func TestDurationsAcceptDays(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"7d": 7 * day, "1d12h": 36 * time.Hour, "12h1d": 36 * time.Hour, "1.5d": 36 * time.Hour, ".5d": 12 * time.Hour,
		"0d": 0, "0": 0, "+1d": day, "-1d30m": -day - 30*time.Minute, "1d1d1µs": 2*day + time.Microsecond, "90s": 90 * time.Second,
		"106751d23h47m16.854775807s": math.MaxInt64,
	} {
		var d quantity.Duration
		require.NoError(t, d.UnmarshalText([]byte(text)), text)
		require.Equal(t, want, d.Std(), text)
	}
	for _, text := range []string{"", "d", ".d", "7", "1d0", "1d12", "7dd", "7days", "7 d", "1d 2h", "1d-2h", "--1d", "1w", "1e3d", "1.2.3d", "1hd"} {
		require.ErrorContains(t, new(quantity.Duration).UnmarshalText([]byte(text)), "not a duration like", text)
	}
	for _, text := range []string{"106752d", "-106752d", "213504d", "106751d24h", "106751d106751d106751d", "99999999999999999999d", "2562048h"} {
		require.ErrorContains(t, new(quantity.Duration).UnmarshalText([]byte(text)), "longer than 292 years", text)
	}
}
