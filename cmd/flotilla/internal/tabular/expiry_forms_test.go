package tabular

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// readExpiry reads a file of one transactional row.
func readExpiry(t *testing.T, file string) (_ time.Time, remarks string, _ error) {
	r, err := NewReader(strings.NewReader(file), Options{Quotes: file[0] != '{'})
	require.NoError(t, err)
	r.Now, r.Transactional = testNow, true
	row, err := r.Next()
	return row.Expiry(), strings.Join(r.Remarks(), "\n"), err
}

func fileWith(separator, column, cell string) string {
	return fmt.Sprintf("key%[1]svalue%[1]s%[2]s\nk%[1]sv%[1]s\"%[3]s\"\n", separator, column, cell)
}

func TestDurationsWithOneMeaningAreRead(t *testing.T) {
	for want, cells := range map[time.Duration][]string{
		24 * time.Hour:         {"86400", "86400.000", "86400,0", "86.400,00", "86,400.00", "86 400", "86\u202f400", "86’400", "8.64e4"},
		14 * 24 * time.Hour:    {"1.209.600", "1,209,600"},
		500 * time.Millisecond: {"0.500", "0,500", "0,5"},
	} {
		for _, cell := range cells {
			at, remarks, err := readExpiry(t, fileWith(";", ttlColumn, cell))
			require.NoError(t, err, cell)
			require.Equal(t, want, at.Sub(testNow), cell)
			require.Empty(t, remarks, cell)
		}
	}

	for _, never := range []string{"0", "0.0", "0,00"} {
		at, _, err := readExpiry(t, fileWith(";", ttlColumn, never))
		require.NoError(t, err)
		require.Zero(t, at)
	}
}

func TestNoDurationIsShortenedSilently(t *testing.T) {
	for _, c := range [][2]string{{";", "86.400"}, {"\t", "3.600"}, {"|", "+604.800"}, {";", "86,400"}, {",", "86,400"}, {",", "86.400"}} {
		_, _, err := readExpiry(t, fileWith(c[0], ttlColumn, c[1]))
		require.ErrorContains(t, err, "may separate thousands", c)
	}
	for _, cell := range []string{"1.2.3", "1,209.600,5", "8 6400", "24:00:00", "NaN"} {
		_, _, err := readExpiry(t, fileWith(";", ttlColumn, cell))
		require.ErrorContains(t, err, "not a positive number", cell)
	}

	for file, want := range map[string]string{
		`{"key":1,"value":1,"ttl_seconds":"86.400"}`: "--decimal-mark",
		fileWith(",", ttlColumn, "3.15E+07"):         "--literal",
	} {
		_, _, err := readExpiry(t, file)
		require.ErrorContains(t, err, want, file)
	}
}

func TestAFlagSettlesADoubtfulDuration(t *testing.T) {
	for _, c := range []struct {
		file    string
		options Options
		seconds int64 // rounded up
	}{
		{fileWith(",", ttlColumn, "86.400"), Options{DecimalMark: "."}, 87},
		{fileWith(",", ttlColumn, "86.400"), Options{DecimalMark: ","}, 86400},
		{fileWith(",", ttlColumn, "86,400"), Options{DecimalMark: "."}, 86400},
		{fileWith(",", ttlColumn, "+86,400"), Options{DecimalMark: ","}, 87},
		{fileWith(",", ttlColumn, "3.15E+07"), Options{Literal: true}, 31_500_000},
		{`{"key":"k","value":"v","ttl_seconds":86.400}`, Options{}, 87},
	} {
		want := pairs("k", "v")
		want[0].Expires = testNow.Unix() + c.seconds
		readText(c.file, c.options).require(t, want)
	}
}

func TestTimesAsProgramsPrintThem(t *testing.T) {
	for want, cells := range map[string][]string{
		"2027-01-15T08:00:00Z": {
			"2027-01-15 08:00:00+00", "2027-01-15 09:00:00+01:00", "2027-01-15T04:30:00-0330", "2027-01-15 08:00 UTC",
			"2027-01-15 09:00:00 +0100 CET", "2027-01-15T09:00+01:00[Europe/Berlin]", "1800000000.0", "1.800.000.000",
		},
		"2027-01-15T08:00:00.25Z": {"2027-01-15 09:00:00.2500000 +01:00", "2027-01-15t08:00:00,25z", "1800000000,25"},
		"9999-12-31T00:00:00Z":    {"9999-12-31 00:00:00+00"},
	} {
		for _, cell := range cells {
			at, _, err := readExpiry(t, fileWith(";", expiresColumn, cell))
			require.NoError(t, err, cell)
			require.Equal(t, want, at.UTC().Format(time.RFC3339Nano), cell)
		}
	}

	for _, cell := range []string{
		"2027-01-15 08:00:00", "2027-01-15 08:00:00 CST", "2027-01-15 08:00 GMT+01", "01/02/2027 08:00 UTC",
		"2027-02-30 08:00Z", "1.8E+09", "46402,33", "20270115",
	} {
		_, _, err := readExpiry(t, fileWith(";", expiresColumn, cell))
		require.ErrorContains(t, err, "this is not a time", cell)
	}
}
