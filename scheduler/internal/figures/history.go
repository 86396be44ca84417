package figures

import (
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/heat"
)

// The history has so many steps. A step is named by its beginning in Unix time, divided by its length.
const (
	step        = 10 * time.Second
	stepSeconds = int64(step / time.Second)
	steps       = int(time.Hour / step)
)

func stepAt(t time.Time) int64 { return t.Unix() / stepSeconds }

// point is the load in one step.
type point struct {
	step                                                int64 // 0 in a gap
	requests, errors, readBytes, writtenBytes, p50, p99 float32
}

// history is a ring of points. Each names its step, so the steps that a clock has skipped are gaps.
type history [steps]point

func (h *history) at(step int64) *point { return &h[uint64(step)%uint64(steps)] }

// record sets a step. A nil load makes it a gap.
func (h *history) record(step int64, l *load) {
	*h.at(step) = point{}
	if l != nil {
		*h.at(step) = point{
			step, float32(l.requests), float32(l.errors), float32(l.readBytes), float32(l.writtenBytes),
			float32(l.percentile(0.5)), float32(l.percentile(0.99)),
		}
	}
}

// show returns the hour that ends with a step. A nil history has only gaps.
func (h *history) show(last int64) *admin.History {
	first := last + 1 - int64(steps)
	list := func() []*float64 { return make([]*float64, steps) }
	rate := func(x float32) *float64 { return new(heat.Round(float64(x))) }
	shown := &admin.History{
		Start: first * stepSeconds, Step: stepSeconds,
		Requests: list(), Errors: list(), ReadBytes: list(), WrittenBytes: list(), P50Seconds: list(), P99Seconds: list(),
	}
	for i := 0; h != nil && i < steps; i++ {
		if p := h.at(first + int64(i)); p.step == first+int64(i) {
			shown.Requests[i], shown.Errors[i] = rate(p.requests), rate(p.errors)
			shown.ReadBytes[i], shown.WrittenBytes[i] = rate(p.readBytes), rate(p.writtenBytes)
			shown.P50Seconds[i], shown.P99Seconds[i] = showSeconds(float64(p.p50)), showSeconds(float64(p.p99))
		}
	}
	return shown
}
