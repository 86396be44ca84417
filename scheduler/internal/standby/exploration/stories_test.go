package exploration

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/standby/promotion"
)

// These schedules are too rare for a few hundred seeds.

func (w *world) finish(p process) {
	w.start(p)
	w.await("the end of a command", func() bool { return len(w.commands) == 0 })
}

func (w *world) pass(d time.Duration) {
	end := w.now + d
	w.await("the time", func() bool { return w.now >= end })
}

// runUntil runs a command up to a step, and leaves it paused there.
func (w *world) runUntil(p process, step string) {
	w.start(p)
	w.await("the step "+step, func() bool { return p.next() == step })
	w.commands = nil
}

func newStory(t *testing.T) (w *world, source, standby *site) {
	w = newWorld(t, 0, make(map[string]int))
	return w, w.sites[0], w.sites[1]
}

func TestADelayedPromotionLooksAtTheSourceAgain(t *testing.T) {
	w, source, standby := newStory(t)
	w.finish(&demotion{site: source})
	p := standby.newPromoter(promotion.Options{Planned: true, ClockDifference: clockDifference}, true)
	w.runUntil(p, "restart")

	source.jobStopped = true // so no layer shows what follows
	w.cancelSwitch(source)
	w.pass(3 * time.Minute)
	w.finish(p)
	require.False(t, p.succeeded)
}

func TestTheTimestampOfACancelledDemotionPromotesNothing(t *testing.T) {
	for _, allowFuture := range []bool{false, true} {
		w, source, standby := newStory(t)
		w.finish(&demotion{site: source})
		w.pass(time.Minute)

		standby.followerStopped = true
		w.cancelSwitch(source)
		p := standby.newPromoter(promotion.Options{Planned: true, Demotion: w.printed, AllowFuture: allowFuture, ClockDifference: clockDifference}, false)
		w.finish(p)
		require.False(t, p.succeeded)
	}
}

func TestADelayedDemotionDoesNotEndTheNext(t *testing.T) {
	w, source, _ := newStory(t)
	first := &demotion{site: source}
	w.runUntil(first, "finalize")

	w.cancelSwitch(source)
	source.commits = append(source.commits, w.now+time.Minute)
	w.runUntil(&demotion{site: source}, "wait for transactions")
	w.finish(first)
	require.Zero(t, source.state().Final)
}

func TestWrongClocksNeitherHangNorForbidASwitch(t *testing.T) {
	for name, c := range map[string]struct {
		source, standby time.Duration // how far the dates are ahead
		setBack         bool          // so that timestamps stand still
	}{
		"the source is ahead":           {source: 10 * time.Minute},
		"the source is behind":          {source: 5 * time.Minute, standby: 15 * time.Minute},
		"the source's timestamps stand": {source: time.Hour, setBack: true},
		"both sites' timestamps stand":  {source: time.Hour, standby: time.Hour, setBack: true},
	} {
		t.Run(name, func(t *testing.T) {
			w, source, standby := newStory(t)
			source.skew, standby.skew = c.source, c.standby
			w.pass(time.Minute)
			if c.setBack {
				source.skew, standby.skew = 0, 0
			}
			w.finish(&demotion{site: source})

			o := promotion.Options{Planned: true, ClockDifference: clockDifference}
			refused := standby.newPromoter(o, false)
			w.finish(refused)
			require.False(t, refused.succeeded)
			require.Contains(t, w.log[len(w.log)-1], "clock")

			o.Demotion, o.AllowFuture = w.printed, true
			p := standby.newPromoter(o, false)
			w.finish(p)
			require.True(t, p.succeeded)
			require.Equal(t, source.keys, standby.keys)
		})
	}
}
