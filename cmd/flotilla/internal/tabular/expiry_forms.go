package tabular

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	// ambiguousNumber matches 86.400 and 86,400, each of which is 86400 in some countries and 86.4 in others.
	ambiguousNumber = regexp.MustCompile(`^\+?[1-9]\d{0,2}[.,]\d{3}$`)

	// roundedNumber matches a spreadsheet's scientific format, in which 31536000 becomes 3.15E+07.
	roundedNumber = regexp.MustCompile(`^\d(\.\d+)?E\+\d+$`)

	// localNumbers match the whole part and the fraction of a number, by its separator of thousands.
	localNumbers = []*regexp.Regexp{
		regexp.MustCompile(`^\+?(\d+)(?:[.,](\d+))?$`),
		regexp.MustCompile(`^([1-9]\d{0,2}(?:,\d{3})+)(?:\.(\d+))?$`),
		regexp.MustCompile(`^([1-9]\d{0,2}(?:\.\d{3})+)(?:,(\d+))?$`),
		regexp.MustCompile(`^([1-9]\d{0,2}(?:[\p{Zs}'’]\d{3})+)(?:[.,](\d+))?$`),
	}

	// zonedTime matches the date, the minute, the second, and the hours and minutes of the offset. A
	// zone's name may follow the offset, but is not enough alone: CST and IST each name several zones.
	zonedTime = regexp.MustCompile(`^(?i)(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d(?:[.,]\d+)?)? ?` +
		`(?:Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?(?: [A-Z]{3,5}| [+-]\d{2,4})?)(?:\[[\w/+-]+\])?$`)
)

// splitNumber returns the digits before and after the decimal mark, or two empty strings. It takes
// the mark of an ambiguousNumber for a decimal one.
func splitNumber(text string) (whole, fraction string) {
	for _, form := range localNumbers {
		if m := form.FindStringSubmatch(text); m != nil {
			groups := strings.FieldsFunc(m[1], func(r rune) bool { return r < '0' || r > '9' })
			return strings.Join(groups, ""), m[2]
		}
	}
	return "", ""
}

// parseSeconds returns 0 if text is no number.
func parseSeconds(text string) float64 {
	seconds, err := strconv.ParseFloat(text, 64)
	if err != nil {
		whole, fraction := splitNumber(text)
		seconds, _ = strconv.ParseFloat(whole+"."+fraction, 64)
	}
	return seconds
}

// parseUnixTime returns a time before earliestExpiry if text is no number. It accepts no exponent,
// because a spreadsheet's 1.8E+09 may be wrong by months.
func parseUnixTime(text string) time.Time {
	if seconds, err := strconv.ParseInt(text, 10, 48); err == nil {
		return time.Unix(seconds, 0)
	}

	whole, fraction := splitNumber(text)
	seconds, _ := strconv.ParseInt(whole, 10, 48) // it clamps a number that would overflow a time
	nanoseconds, _ := strconv.ParseInt((fraction + "000000000")[:9], 10, 64)
	return time.Unix(seconds, nanoseconds)
}

// parseTime reads RFC 3339, and the variants of it that databases and programming languages print.
func parseTime(text string) (_ time.Time, ok bool) {
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t, true
	}

	m := zonedTime.FindStringSubmatch(text)
	if m == nil {
		return time.Time{}, false
	}
	offset := cmp.Or(m[4], "+00") + ":" + cmp.Or(m[5], "00")
	t, err := time.Parse(time.RFC3339, m[1]+"T"+m[2]+cmp.Or(m[3], ":00")+offset)
	return t, err == nil
}
