package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // the container image has no time zones, and neither has Windows
	"unicode"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/quantity"
)

// Moment is the value of --at. At most one of timestamp, time and ago is set.
type Moment struct {
	text      string // empty without the flag
	timestamp client.Timestamp
	time      time.Time
	ago       time.Duration
}

// Given reports whether the flag was set.
func (m *Moment) Given() bool { return m.text != "" }

// String, Set and Type implement pflag.Value.
func (m *Moment) String() string { return m.text }

func (m *Moment) Type() string { return "time" }

func (m *Moment) Set(text string) (err error) {
	*m, err = parseMoment(strings.TrimSpace(text), localZone(time.Local, os.Getenv("TZ")))
	return err
}

// namesUTC matches the values of TZ that mean UTC, among them those in POSIX's notation.
var namesUTC = regexp.MustCompile(`(?i)^:?((UTC|GMT)([+-]?0+(:00)*)?)?$`)

// localZone returns local, or nil if package time has replaced an unknown TZ by UTC. A missing
// /etc/localtime means UTC, whether or not TZ names it.
func localZone(local *time.Location, tz string) *time.Location {
	if local.String() == "UTC" && !namesUTC.MatchString(tz) && strings.TrimPrefix(tz, ":") != "/etc/localtime" {
		return nil
	}
	return local
}

// earliestTimestamp lies in the year 2000. A smaller number is a Unix time, a date or a
// duration without its unit, and a read at it would silently find nothing.
const earliestTimestamp = 946_684_800_000 * base.Millisecond

func parseMoment(text string, local *time.Location) (Moment, error) {
	if n, err := strconv.ParseUint(text, 10, 64); err == nil {
		if n < earliestTimestamp {
			return Moment{}, errors.New("the number is too small for a timestamp, which has 18 digits; a time looks like 2026-01-31T09:30:00Z, and a time ago like 5m")
		}
		return Moment{text: text, timestamp: client.Timestamp(n)}, nil
	}
	if d, err := quantity.ParseDuration(strings.TrimSuffix(text, " ago")); err == nil {
		if text[0] == '+' {
			return Moment{}, errors.New("the time is in the future")
		}
		return Moment{text: text, ago: d.Abs()}, nil
	}
	t, err := parseTime(text, local)
	return Moment{text: text, time: t}, err
}

// clockChanges are the amounts by which zones set their clocks back after the summer.
var clockChanges = []time.Duration{30 * time.Minute, time.Hour, 2 * time.Hour}

// logDate matches the date of a log line. The year comes first, so the order is not ambiguous.
var logDate = regexp.MustCompile(`^(\d{4})/(\d\d)/(\d\d)`)

// parseTime accepts RFC 3339, also without the zone, the seconds or the time of day. After a
// space, the zone may also be UTC or a name such as Europe/Berlin. It also accepts the times of
// our logs, with or without their brackets or quotes. If local is nil, the time needs a zone.
func parseTime(text string, local *time.Location) (time.Time, error) {
	words := strings.Fields(logDate.ReplaceAllString(strings.Trim(text, `[]"`), "$1-$2-$3"))
	if last := len(words) - 1; last > 0 && strings.Contains(words[0], "-") && unicode.IsLetter(rune(words[last][0])) {
		var err error
		if local, err = parseZone(words[last]); err != nil {
			return time.Time{}, err
		}
		words = words[:last]
	}
	text = strings.NewReplacer(" +", "+", " -", "-", " ", "T").Replace(strings.ToUpper(strings.Join(words, " ")))
	for _, layout := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		for _, zone := range []string{"Z07:00", "Z0700"} {
			if t, err := time.Parse(layout+zone, text); err == nil {
				return t, checkEpoch(t)
			}
		}
		written, err := time.Parse(layout, text)
		if err != nil {
			continue
		}
		if local == nil {
			return time.Time{}, errors.New("the variable TZ names no known time zone; set it to a name such as Europe/Berlin, or add the zone to the time, such as +01:00")
		}
		t, _ := time.ParseInLocation(layout, text, local) // as above
		same := func(t time.Time) bool { return t.Format(time.DateTime) == written.Format(time.DateTime) }
		repeats := func(d time.Duration) bool { return same(t.Add(d)) || same(t.Add(-d)) }
		if !same(t) || slices.ContainsFunc(clockChanges, repeats) {
			return t, errors.New("local clocks skip or repeat this time; add its zone, such as +01:00")
		}
		return t, checkEpoch(t)
	}
	return time.Time{}, errors.New("not a timestamp, a time like 2026-01-31T09:30:00Z, or a time ago like 5m or 2d")
}

// parseZone rejects abbreviations, because many of them mean several zones.
func parseZone(name string) (*time.Location, error) {
	if slices.Contains([]string{"UTC", "GMT", "Z"}, strings.ToUpper(name)) {
		return time.UTC, nil
	}
	if strings.Contains(name, "/") {
		if zone, err := time.LoadLocation(name); err == nil {
			return zone, nil
		}
	}
	return nil, fmt.Errorf("the time zone %q is unknown or ambiguous; write UTC, an offset such as +01:00, or a name such as Europe/Berlin", name)
}

func checkEpoch(t time.Time) error {
	if t.UnixMilli() <= 0 {
		return errors.New("timestamps begin in 1970")
	}
	return nil
}

// Resolve returns the moment's timestamp. The scheduler's clock counts, not this machine's.
func (m *Moment) Resolve(now client.Timestamp) (client.Timestamp, error) {
	if m.timestamp > now || m.time.After(now.Time().Add(time.Second)) { // ViewAt waits that long for a clock that lags
		return 0, Usage(fmt.Errorf("--at %s is in the future: the cluster's time is %s", m.text, WallTime(now.Time())))
	}
	if err := checkEpoch(now.Time().Add(-m.ago)); err != nil {
		return 0, Usage(fmt.Errorf("--at %s: %w", m.text, err))
	}
	return m.At(now), nil
}

// CheckClock rejects a time or a time ago while the cluster's timestamps stand still, because it
// would select the data from before they stopped. next returns another timestamp after now.
func (m *Moment) CheckClock(ctx context.Context, now client.Timestamp, next func(context.Context) (client.Timestamp, error)) error {
	if m.time.IsZero() && m.ago == 0 || time.Until(now.Time()) <= time.Minute {
		return nil
	}

	// It may be this machine's clock that is wrong. The timestamps then advance.
	const pause = 50 * time.Millisecond
	if err := env.Real().Sleep(ctx, pause); err != nil {
		return err
	}
	later, err := next(ctx)
	if err != nil || later.Time().Sub(now.Time()) >= pause/2 {
		return err
	}

	try := "a timestamp from flotilla txn key"
	if !m.time.IsZero() {
		try += fmt.Sprintf(", or %d if the scheduler's clock was correct until that time", m.At(now))
	}
	return Advise(NotMet(fmt.Sprintf("%q may select the wrong moment, because the cluster's timestamps are ahead of its clock and stand still at %s",
		m.text, WallTime(now.Time()))), try)
}

// At is like Resolve, but accepts the future, and returns 0 for a time before 1970.
func (m *Moment) At(now client.Timestamp) client.Timestamp {
	switch {
	case m.timestamp != 0:
		return m.timestamp
	case !m.time.IsZero():
		return client.TimestampOf(m.time)
	}
	return min(client.TimestampOf(now.Time().Add(-m.ago)), now)
}

// Absolute returns either the moment's timestamp or its time, for a command that asks no cluster for
// the present. Both are zero without the flag.
func (m *Moment) Absolute(now time.Time) (client.Timestamp, time.Time) {
	if m.Given() && m.timestamp == 0 && m.time.IsZero() {
		return 0, now.Add(-m.ago).Truncate(time.Millisecond)
	}
	return m.timestamp, m.time
}

// WallTime formats a time so that --at accepts it.
func WallTime(t time.Time) string { return t.Local().Format("2006-01-02T15:04:05.000Z07:00") }
