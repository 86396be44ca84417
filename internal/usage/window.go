package usage

import "time"

// window turns growing totals into the counts of a recent span of time.
type window struct {
	span, step time.Duration
	samples    []sample // the oldest first, at least one step apart
}

type sample struct {
	at    time.Time
	total Counts
}

// newWindow returns a window whose totals have been zero until now.
func newWindow(now time.Time, span, step time.Duration) window {
	return window{span: span, step: step, samples: []sample{{at: now.Add(-span)}, {at: now}}}
}

// advance takes the present totals. It returns their growth in a time that exceeds the span by about
// one step at most, and that time.
func (w *window) advance(now time.Time, total Counts) (Counts, time.Duration) {
	if now.Sub(w.samples[len(w.samples)-1].at) >= w.step {
		w.samples = append(w.samples, sample{now, total})
	}
	for len(w.samples) > 1 && now.Sub(w.samples[1].at) >= w.span {
		w.samples = w.samples[1:]
	}

	oldest := w.samples[0]
	return total.minus(oldest.total), min(now.Sub(oldest.at), w.span+w.step)
}
