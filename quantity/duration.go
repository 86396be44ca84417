package quantity

import (
	"math"
	"regexp"
	"time"

	"github.com/pkg/errors"
)

const termPattern = `(\d+\.?\d*|\.\d+)(ns|us|µs|μs|ms|s|m|h|d)`

var (
	durationTerm = regexp.MustCompile(termPattern)
	durationText = regexp.MustCompile(`^[-+]?(?:` + termPattern + `)+$`)

	errNoDuration   = errors.New(`not a duration like "500ms", "1m30s" or "7d"`)
	errLongDuration = errors.New("longer than 292 years, the longest duration")
)

// ParseDuration is like time.ParseDuration, and also accepts the unit "d" for 24 hours, as in "7d"
// or "1d12h". Its errors do not repeat the text.
func ParseDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	if !durationText.MatchString(text) {
		return 0, errNoDuration
	}
	var sum time.Duration
	for _, term := range durationTerm.FindAllStringSubmatch(text, -1) {
		number, unit, times := term[1], term[2], time.Duration(1)
		if unit == "d" {
			unit, times = "h", 24
		}
		d, err := time.ParseDuration(number + unit) // the form is right, so it can only overflow
		if err != nil || d > (math.MaxInt64-sum)/times {
			return 0, errLongDuration
		}
		sum += d * times
	}
	if text[0] == '-' {
		sum = -sum
	}
	return sum, nil
}
