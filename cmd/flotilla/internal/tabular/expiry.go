package tabular

import (
	"bytes"
	"math"
	"strconv"
	"time"
)

const (
	// longestTTL is the stores' limit, in seconds.
	longestTTL = 100 * 366 * 24 * 60 * 60

	// earliestExpiry lies in 2001. A smaller number is a duration, or a spreadsheet's number for a
	// date. Taken as a time, it would remove the key.
	earliestExpiry = 1_000_000_000
)

// expiry returns the Unix time at which the row expires, or 0.
func (r *Reader) expiry() (at int64, err error) {
	if r.mapping.expires < 0 {
		return 0, nil
	}
	column := r.mapping.expires
	expires, ttl := r.expiryCell(column), r.expiryCell(r.mapping.ttl)
	switch {
	case expires == "" && ttl == "":
		return 0, nil
	case expires != "" && ttl != "":
		return 0, r.bad(column, "the row also has "+ttlColumn+": keep one of them")
	case expires != "":
		if at = parseExpiry(expires); at < earliestExpiry {
			return 0, r.bad(column, "this is not a time such as 2027-01-31T09:30:00Z, with its zone, or a Unix time in seconds: correct it, or ignore it with --no-expiry")
		}
	default:
		column = r.mapping.ttl
		seconds, err := strconv.ParseFloat(ttl, 64)
		if err != nil || !(seconds > 0) {
			return 0, r.bad(column, "this is not a positive number of seconds: correct it, or ignore it with --no-expiry")
		}
		at = r.Now.Unix() + int64(math.Ceil(min(seconds, longestTTL+1)))
	}
	switch {
	case r.Transactional:
		return 0, r.bad(column, "the keys of transactions do not expire: import them without expiry with --no-expiry")
	case at > r.Now.Unix()+longestTTL:
		return 0, r.bad(column, "the key would live longer than 100 years: give seconds, not milliseconds, or leave the cell empty")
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
	if text = bytes.TrimSpace(text); string(text) == "0" {
		return ""
	}
	return string(text)
}

// parseExpiry returns 0 if text is no time.
func parseExpiry(text string) int64 {
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t.Unix()
	}
	seconds, _ := strconv.ParseInt(text, 10, 64)
	return seconds
}

func appendExpiry(to []byte, at int64) []byte {
	return time.Unix(at, 0).UTC().AppendFormat(to, time.RFC3339)
}
