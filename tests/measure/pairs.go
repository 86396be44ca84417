package measure

// Alternate runs side 0 and then side 1, once for each pair, and returns the results by side. It
// stops at the first error.
func Alternate[T any](pairs int, run func(side int) (T, error)) (runs [2][]T, _ error) {
	all, err := Rotate(pairs, len(runs), run)
	return [2][]T(all), err
}

// Rotate is [Alternate] for any number of sides, each of which runs once in a round.
func Rotate[T any](rounds, sides int, run func(side int) (T, error)) ([][]T, error) {
	runs := make([][]T, sides)
	for range rounds {
		for side := range runs {
			result, err := run(side)
			if err != nil {
				return runs, err
			}
			runs[side] = append(runs[side], result)
		}
	}
	return runs, nil
}

// AlternateWarm is [Alternate] after one more pair, which warms both sides up and does not count.
func AlternateWarm[T any](pairs int, run func(side int) (T, error)) (runs [2][]T, _ error) {
	if _, err := Alternate(1, run); err != nil {
		return runs, err
	}
	return Alternate(pairs, run)
}

// Ratio divides each value by the baseline of the same pair, and summarizes the quotients.
func Ratio[T Number](values, baselines []T) Spread {
	ratios := make([]float64, len(values))
	for i := range values {
		ratios[i] = float64(values[i]) / float64(baselines[i])
	}
	return SpreadOf(ratios)
}

// Column returns one figure of each run.
func Column[R any, T Number](runs []R, of func(R) T) []T {
	values := make([]T, len(runs))
	for i, run := range runs {
		values[i] = of(run)
	}
	return values
}
