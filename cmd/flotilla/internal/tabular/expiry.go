package tabular

import (
	"bytes"
	"regexp"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/kv/bulk"
)

const (
	// longestTTL is the stores' limit, in seconds.
	longestTTL = 100 * 366 * 24 * 60 * 60

	// earliestExpiry lies in 2001. A smaller number is a duration, or a spreadsheet's number for a
	// date. Taken as a time, it would remove the key.
	earliestExpiry = 1_000_000_000

	expiryAdvice = ": correct it, or ignore it with --no-expiry"
)

var zero = regexp.MustCompile(`^0([.,]0+)?$`)

// expiry returns the time at which the row expires, or the zero time.
func (r *Reader) expiry() (at time.Time, err error) {
	var expires, ttl string
	column := r.mapping.expires
	if column >= 0 {
		expires, ttl = r.expiryCell(column), r.expiryCell(r.mapping.ttl)
	}

	isDate := false
	switch {
	case expires != "" && ttl != "":
		return at, r.bad(column, "the row also has "+ttlColumn+": keep one of them")
	case expires != "":
		if at, isDate = parseTime(expires); !isDate {
			at = parseUnixTime(expires)
		}
		if at.Unix() < earliestExpiry {
			return at, r.bad(column, "this is not a time such as 2027-01-31T09:30:00Z, with its zone, or a Unix time in seconds"+expiryAdvice)
		}
	case ttl != "":
		column = r.mapping.ttl
		seconds, err := r.seconds(ttl)
		if err != nil {
			return at, err
		}
		at = r.Now.Add(time.Duration(min(seconds, longestTTL+1) * float64(time.Second)))
	case r.ttl > 0:
		return r.Now.Add(r.ttl), nil
	default:
		return time.Time{}, nil
	}

	// A deadline may be any date, and its export must come back. A number that large is a mistake.
	anyDate := r.Transactional && isDate
	if !anyDate && at.Unix() > r.Now.Unix()+longestTTL {
		return at, r.bad(column, "the key would live longer than 100 years: give seconds, not milliseconds, or leave the cell empty")
	}
	return at, nil
}

// expiryCell returns "" for all ways to say "never".
func (r *Reader) expiryCell(column int) string {
	text := r.cells[column].text
	if len(text) == 0 {
		return ""
	}
	if plain, _, err := fromNotation(text); err == nil { // as in a file of bad rows
		text = plain
	}
	if text = bytes.TrimSpace(text); zero.Match(text) {
		return ""
	}
	return string(text)
}

// seconds reads the cell of a duration.
func (r *Reader) seconds(text string) (float64, error) {
	column := r.mapping.ttl
	switch {
	case r.cells[column].kind == jsonScalar || !strings.ContainsAny(text, ".,E"):
	case roundedNumber.MatchString(text) && !r.literal:
		return 0, r.bad(column, "a spreadsheet has probably rounded the duration (like 3.15E+07): "+
			"write all its digits, or keep it with --literal")
	case !ambiguousNumber.MatchString(text):
	case r.decimalMark == "":
		return 0, r.bad(column, "the point or comma may separate thousands or decimals: "+
			"write the seconds like 86400 or 86.4, or use --decimal-mark . or --decimal-mark ,")
	case !strings.Contains(text, r.decimalMark): // the other mark separates thousands
		text = strings.NewReplacer(".", "", ",", "").Replace(text)
	}

	if seconds := parseSeconds(text); seconds > 0 {
		return seconds, nil
	}
	return 0, r.bad(column, "this is not a positive number of seconds"+expiryAdvice)
}

// AppendExpiry appends the time at which a row expires, if it does. A deadline has milliseconds.
func AppendExpiry(to []byte, row bulk.Row) []byte {
	switch at := row.Expiry().UTC(); {
	case row.Deadline != 0:
		return at.AppendFormat(to, "2006-01-02T15:04:05.000Z")
	case row.Expires != 0:
		return at.AppendFormat(to, time.RFC3339)
	}
	return to
}
