package exploration

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/internal/standby/promotion"
)

var (
	firstSeed = flag.Uint64("seed", 0, "the first seed")
	seeds     = flag.Uint64("seeds", 400, "the number of seeds")
)

var epoch = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

const (
	tick            = 250 * time.Millisecond
	clockDifference = 5 * time.Second

	// longestCommand allows for two searches for a layer, and for the clocks.
	longestCommand = 5 * time.Minute

	hiddenClock = "loss by a wrong clock that late layers hide"
	lateLayers  = "loss by late layers, with the timestamp of a cancelled demotion and --allow-future"
)

// world is the state of one seed.
type world struct {
	t      *testing.T
	seed   uint64
	random *rand.Rand
	log    []string

	now      time.Duration
	sites    [2]*site
	commands []*command
	faulty   bool

	printed   uint64        // by the last demotion that has ended
	typed     uint64        // the last value of --demotion
	dateSetAt time.Duration // when a clock has last jumped
	pausedFor time.Duration // the longest pause of a command

	seenCases map[string]int // of all seeds
}

func TestSwitches(t *testing.T) {
	seen := make(map[string]int)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		w := newWorld(t, seed, seen)
		w.explore()
		w.recover()
	}

	for _, name := range slices.Sorted(maps.Keys(seen)) {
		t.Logf("%7d %s", seen[name], name)
	}
	if *seeds < 400 {
		return
	}
	wanted := []string{"planned switch", "unplanned promotion", "rehearsal", "refusal", "cancelled switch", "cancelled switch after the seal", "site that has demoted itself"}
	for _, step := range []string{"demote", "wait for transactions", "finalize", "decide", "wait", "call off", "ask", "begin", "acquire", "apply", "seal", "restart", "open"} {
		wanted = append(wanted, "kill before "+step, "pause before "+step)
	}
	for _, name := range wanted {
		require.Positive(t, seen[name], "no seed has a %s", name)
	}
}

func newWorld(t *testing.T, seed uint64, seen map[string]int) *world {
	w := &world{t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 0)), seenCases: seen, dateSetAt: -1}
	for i := range w.sites {
		w.sites[i] = &site{world: w, id: uint64(i + 1), catalog: new(keyspace.Catalog)}
	}
	east, west := w.sites[0], w.sites[1]
	east.other, west.other = west, east

	require.NoError(t, west.request(standby.Request{Action: standby.Demote}))
	require.NoError(t, west.request(standby.Request{Action: standby.Reload, Empty: true}))
	w.await("the first load", func() bool { return west.state().Reached.IsSet() })
	return w
}

func (w *world) chance(oneIn int) bool { return w.random.IntN(oneIn) == 0 }

func (w *world) pick(choices ...time.Duration) time.Duration {
	return choices[w.random.IntN(len(choices))]
}

func (w *world) logf(format string, args ...any) {
	w.log = append(w.log, fmt.Sprintf("%9v  ", w.now)+fmt.Sprintf(format, args...))
}

func (w *world) check(holds bool, format string, args ...any) {
	if !holds {
		w.t.Fatalf("seed %d: %s\n%s", w.seed, fmt.Sprintf(format, args...), strings.Join(w.log[max(0, len(w.log)-60):], "\n"))
	}
}

// advance lets every process take a step.
func (w *world) advance() {
	w.now += tick
	for _, s := range w.sites {
		s.serve()
		s.backUp()
		yielded := s.state().Yielded
		if s.follow(); s.state().Yielded && !yielded {
			w.seenCases["site that has demoted itself"]++
		}
	}

	w.commands = slices.DeleteFunc(w.commands, func(c *command) bool {
		if w.now < c.pausedUntil {
			return false
		}
		c.running += tick
		w.check(c.running < longestCommand, "a command hangs before the step %q", c.next())
		return w.faulty && w.interrupt(c) || w.now >= c.pausedUntil && c.step()
	})
}

// interrupt may pause a command, and reports whether it has killed it. Most steps are waits, so the others
// meet more faults.
func (w *world) interrupt(c *command) (killed bool) {
	step, odds := c.next(), 16
	if step == "decide" || step == "wait" {
		odds = 400
	}

	switch w.random.IntN(odds) {
	case 0:
		w.logf("a command is killed before the step %q", step)
		w.seenCases["kill before "+step]++
		return true
	case 1:
		pause := w.pick(3*time.Second, 20*time.Second, 3*time.Minute)
		c.pausedUntil, w.pausedFor = w.now+pause, max(w.pausedFor, pause)
		w.logf("a command is paused for %v before the step %q", pause, step)
		w.seenCases["pause before "+step]++
	}
	return false
}

func (w *world) await(what string, done func() bool) {
	for deadline := w.now + 30*time.Minute; !done(); w.advance() {
		w.check(w.now < deadline, "%s does not come", what)
	}
}

func (w *world) start(p process) { w.commands = append(w.commands, &command{process: p}) }

// explore runs the operator and the faults. A third of the seeds has right clocks and punctual files, so
// that many switches get far.
func (w *world) explore() {
	w.faulty = true
	calm := w.chance(3)
	for end := w.now + 20*time.Minute; w.now < end; w.advance() {
		s := w.sites[w.random.IntN(2)]
		if w.chance(20) && (len(w.commands) == 0 || w.chance(6)) {
			w.operate(s)
		}
		if !calm && w.chance(400) {
			w.disturb(s)
		}
	}
	w.faulty = false
}

func (w *world) disturb(s *site) {
	switch w.random.IntN(4) {
	case 0:
		s.skew, w.dateSetAt = w.pick(0, 0, 2*time.Second, -2*time.Second, 30*time.Second, -30*time.Second, 10*time.Minute), w.now
	case 1:
		s.lag = w.pick(0, 0, 3*time.Second, 28*time.Second, 2*time.Minute, time.Hour)
	case 2:
		s.jobStopped = w.chance(3)
	case 3:
		s.followerStopped = w.chance(3)
	}
	w.logf("site %d: clock %v ahead, files %v late, job stopped %v, follower stopped %v", s.id, s.skew, s.lag, s.jobStopped, s.followerStopped)
}

// operate runs a command that an operator might try in the present state.
func (w *world) operate(s *site) {
	state, other := s.state(), s.other.state()
	switch {
	case state.Role == keyspace.Serving:
		if other.Follows() || state.Rehearsal {
			w.start(&demotion{site: s})
		}
	case state.Role == keyspace.Demoted && other.Role == keyspace.Serving && !other.Rehearsal, state.Rehearsal,
		state.Follows() && !other.Follows() && w.chance(8):
		w.reload(s)
	case state.Role == keyspace.Demoted && (state.Final == 0 || w.chance(4)):
		w.start(&demotion{site: s})
	case state.Role == keyspace.Demoted && w.chance(2):
		w.cancelSwitch(s)
	case state.Follows():
		w.promote(s)
	}
}

func (w *world) reload(s *site) {
	// The old site's own follower would otherwise load the chain that the new site had before its promotion.
	if s.state().Role != keyspace.Demoted || s.state().Successor.Number != 0 || s.state().Rehearsal {
		w.logf("site %d: reload", s.id)
		_ = s.request(standby.Request{Action: standby.Reload})
	}
}

func (w *world) cancelSwitch(s *site) {
	if s.request(standby.Request{Action: standby.Resume}) != nil {
		return
	}
	w.seenCases["cancelled switch"]++
	if s.other.state().Sealed {
		w.seenCases["cancelled switch after the seal"]++
	}
}

func (w *world) promote(s *site) {
	o := promotion.Options{ClockDifference: clockDifference, AllowFuture: w.chance(8)}
	switch kind := w.random.IntN(12); {
	case kind == 0:
		o.Rehearsal = true
	case kind == 1:
	case kind < 4:
		o.Planned, o.Demotion = true, w.printed
	case kind < 6: // the operator repeats a command of an earlier switch
		o.Planned, o.Demotion = true, w.typed
	default:
		o.Planned = true
	}

	w.typed = cmp.Or(o.Demotion, w.typed)
	withURL := w.chance(2)
	w.logf("site %d: promote %+v, with the URL %v", s.id, o, withURL)
	w.start(s.newPromoter(o, withURL))
}

// recover ends the faults, brings the pair into order as the manual says, and switches as planned.
func (w *world) recover() {
	w.logf("the faults end")
	w.commands = nil
	for _, s := range w.sites {
		s.skew, s.lag, s.jobStopped, s.followerStopped = 11*time.Minute, 0, false, false // no timestamp is ahead of that
		for _, l := range s.layers {
			l.arrives = min(l.arrives, w.now)
		}
	}
	w.dateSetAt = w.now
	w.pass(30 * time.Second)

	serves := func(s *site) bool { return s.catalog.CheckSite() == nil }
	w.check(!serves(w.sites[0]) || !serves(w.sites[1]), "both sites still serve")

	// The source is the site that has served last.
	source := slices.MaxFunc(w.sites[:], func(a, b *site) int { return a.rank() - b.rank() })
	w.check(source.request(standby.Request{Action: standby.Resume}) == nil, "the last source cannot serve")
	next := source.other
	if !next.state().Follows() {
		w.finish(&demotion{site: next})
	}
	w.check(next.request(standby.Request{Action: standby.Reload}) == nil, "the other site cannot be reloaded")
	w.await("the load", func() bool { return !next.state().Reload && next.state().Reached.IsSet() })

	w.finish(&demotion{site: source})
	p := next.newPromoter(promotion.Options{Planned: true, ClockDifference: clockDifference}, w.chance(2))
	w.finish(p)
	w.check(p.succeeded && next.keys == source.keys, "a planned switch without faults does not bring all writes")
}

func (s *site) rank() int {
	if state := s.state(); !state.Follows() && !state.Rehearsal {
		return 1 + int(state.Promotion.Number)
	}
	return 0
}
