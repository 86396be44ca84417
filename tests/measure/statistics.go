package measure

import (
	"fmt"
	"slices"
)

// Number is a measured value, such as a rate or a time.Duration. The statistics take at least one
// value, in any order, and do not reorder their arguments.
type Number interface{ ~int64 | ~float64 }

// Median returns the middle value, or the mean of the two middle values.
func Median[T Number](values []T) T {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// Percentile uses the nearest rank: it returns the smallest value that at least p percent of the
// values do not exceed. p is between 1 and 100.
func Percentile[T Number](values []T, p int) T {
	sorted := slices.Sorted(slices.Values(values))
	return sorted[(len(sorted)*p+99)/100-1]
}

// Spread is a median with its extremes.
type Spread struct{ Median, Low, High float64 }

// SpreadOf summarizes values.
func SpreadOf(values []float64) Spread {
	return Spread{Median: Median(values), Low: slices.Min(values), High: slices.Max(values)}
}

func (s Spread) String() string { return fmt.Sprintf("%.2f [%.2f, %.2f]", s.Median, s.Low, s.High) }
