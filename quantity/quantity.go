package quantity

import (
	"math"
	"strconv"
	"time"

	"github.com/docker/go-units"
	"github.com/pkg/errors"
)

// Duration is written like "1m30s" or "7d". It is printed without days, which earlier releases
// cannot read.
type Duration time.Duration

// The units of package time, as Durations.
const (
	Millisecond = Duration(time.Millisecond)
	Second      = Duration(time.Second)
	Minute      = Duration(time.Minute)
	Hour        = Duration(time.Hour)
)

// Std returns d as a time.Duration.
func (d Duration) Std() time.Duration { return time.Duration(d) }

// String implements fmt.Stringer.
func (d Duration) String() string { return d.Std().String() }

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) error {
	v, err := ParseDuration(string(text))
	if err != nil {
		return err
	}
	*d = Duration(v)
	return nil
}

// Size is a number of bytes, written like "8MiB". As in TiKV and PD "8MB" means the same.
type Size int64

// mostSize caps a parsed Size, so that sums of a few do not overflow. A larger value means no limit.
const mostSize = 1 << 50

var sizeUnits = []struct {
	bytes Size
	name  string
}{{1 << 50, "PiB"}, {1 << 40, "TiB"}, {1 << 30, "GiB"}, {1 << 20, "MiB"}, {1 << 10, "KiB"}}

// String implements fmt.Stringer. It is exact.
func (s Size) String() string {
	for _, u := range sizeUnits {
		if s != 0 && s%u.bytes == 0 {
			return strconv.FormatInt(int64(s/u.bytes), 10) + u.name
		}
	}
	return strconv.FormatInt(int64(s), 10) + "B"
}

// Rounded returns the size with four digits, for people to read.
func (s Size) Rounded() string { return units.BytesSize(float64(s)) }

// MarshalText implements encoding.TextMarshaler.
func (s Size) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Size) UnmarshalText(text []byte) error {
	v, err := units.RAMInBytes(string(text))
	if err != nil {
		return errors.New("not a size like \"64KiB\" or \"8MiB\"")
	}
	if v < 0 || v == math.MaxInt64 { // a float that is too large for v makes it either
		return errors.New("too large")
	}
	*s = Size(min(v, mostSize))
	return nil
}
