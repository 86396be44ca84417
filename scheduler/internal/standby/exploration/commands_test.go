package exploration

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/internal/standby/promotion"
)

var errLostResponse = errors.New("the response is lost")

// command is a process that an operator has started.
type command struct {
	process
	pausedUntil time.Duration
	running     time.Duration // without the pauses
}

type process interface {
	// step sends at most one request, and reports whether the process has ended.
	step() (ended bool)

	// next names the step that comes next.
	next() string
}

// demotion is flotilla standby demote.
type demotion struct {
	*site
	since uint64
	quiet bool
}

func (d *demotion) next() string {
	switch {
	case d.since == 0:
		return "demote"
	case !d.quiet:
		return "wait for transactions"
	}
	return "finalize"
}

func (d *demotion) step() (ended bool) {
	switch {
	case d.since == 0:
		err := d.request(standby.Request{Action: standby.Demote})
		d.since = d.state().Since
		return err != nil
	case !d.quiet:
		d.quiet = len(d.commits) == 0
		return false
	}

	if d.request(standby.Request{Action: standby.Finalize, Position: keyspace.Position{At: d.since}}) == nil {
		d.printed = d.state().Final
	}
	return true
}

// promoter is flotilla standby promote. It decides in one tick and acts in the next, so every decision
// may be out of date.
type promoter struct {
	*site
	o       promotion.Options
	withURL bool
	run     *promotion.Run
	sender  standby.Request
	pending *promotion.Step
	backups *promotion.Backups

	began, decided time.Duration
	futureLayer    bool   // when the run began, the source had written a layer that seemed later
	sawFuture      bool   // a view has shown that the source's clock is too far ahead
	given          uint64 // the source's last timestamp at the step Begin, if its clock was as promised
	namesPresent   bool   // Options.Demotion was that of the source's present demotion
	lateLayer      bool   // a layer has taken longer than ClockDifference to reach the run
	newest         uint64 // the end of the last layer that it has seen
	wrongClocks    bool
	succeeded      bool
}

func (s *site) newPromoter(o promotion.Options, withURL bool) *promoter {
	o.Patience = time.Minute
	p := &promoter{site: s, o: o, withURL: withURL, run: promotion.New(o), began: s.now}
	p.sender = standby.Request{Follower: 2 + uint64(s.now), Promotion: true, Rehearsal: o.Rehearsal}
	p.namesPresent = o.Demotion != 0 && o.Demotion == s.other.state().Final
	p.futureLayer = slices.ContainsFunc(s.other.layers, p.isFuture)
	return p
}

func (p *promoter) isFuture(l *layer) bool {
	return base.Time(l.At).After(p.date().Add(p.o.ClockDifference))
}

var actionNames = map[promotion.Action]string{
	promotion.Wait: "wait", promotion.CallOff: "call off", promotion.Ask: "ask", promotion.Begin: "begin", promotion.Acquire: "acquire",
	promotion.Apply: "apply", promotion.Seal: "seal", promotion.Restart: "restart", promotion.Open: "open", promotion.Done: "done",
}

func (p *promoter) next() string {
	if p.pending == nil {
		return "decide"
	}
	return actionNames[p.pending.Action]
}

func (p *promoter) step() (ended bool) {
	var err error
	if p.pending == nil {
		var step promotion.Step
		step, err = p.run.Next(p.view())
		p.pending, p.decided = &step, p.now
	} else {
		action := p.pending.Action
		if err = p.act(action); err == nil && p.faulty && p.chance(100) {
			err = errLostResponse
		}
		p.pending, ended = nil, action == promotion.Open || action == promotion.Done
	}

	if err != nil {
		p.logf("site %d: the promotion of %v fails: %v", p.id, p.began, err)
		p.seenCases["refusal"]++
		if p.run.Begun() && !errors.Is(err, standby.ErrSuperseded) {
			_ = p.request(standby.Request{Action: standby.CallOff})
		}
	}
	return ended || err != nil
}

func (p *promoter) view() promotion.View {
	state := p.state()
	v := promotion.View{
		Elapsed: p.now - p.began, Date: p.date(), Timestamp: p.timestamp(), Standby: *state, InCharge: state.Follower == p.sender.Follower,
	}
	if !state.Follows() || !state.Reached.IsSet() {
		return v
	}

	newest := cmp.Or(state.Next, state.Reached).At
	if !p.withURL {
		v.Follower = promotion.Follower{Silent: p.now - p.heard, Current: new(p.now - p.current), Newest: p.seen}
		newest = max(newest, p.seen.At)
	} else {
		if p.backups == nil || p.run.NeedsBackups() {
			end := p.other.endAfter(cmp.Or(state.Next, state.Reached))
			p.backups = &promotion.Backups{End: end.Position, Final: end.final()}
		}
		v.Backups, newest = p.backups, max(newest, p.backups.End.At)
	}
	if newest > p.newest && v.Elapsed > p.o.ClockDifference {
		i := slices.IndexFunc(p.other.layers, func(l *layer) bool { return l.At == newest })
		p.lateLayer = p.lateLayer || p.now-p.other.layers[i].written > p.o.ClockDifference
	}
	p.newest = newest
	p.sawFuture = p.sawFuture || base.Time(newest).After(v.Date.Add(p.o.ClockDifference))
	return v
}

func (p *promoter) act(action promotion.Action) error {
	send := func(action standby.Action) error {
		req := p.sender
		req.Action = action
		return p.request(req)
	}

	switch action {
	case promotion.CallOff:
		return send(standby.CallOff)
	case promotion.Begin:
		p.given = p.other.last
		p.wrongClocks = base.Time(p.given).After(p.date().Add(p.o.ClockDifference)) || p.now-p.decided > 2*time.Second
		return send(standby.Promote)
	case promotion.Acquire:
		return send(standby.Acquire)
	case promotion.Apply:
		return p.advance(p.sender)
	case promotion.Seal:
		return send(standby.Seal)
	case promotion.Restart:
		if p.state().Follower != p.sender.Follower {
			return standby.ErrSuperseded
		}
		p.restarted = true
	case promotion.Open:
		before := *p.state()
		err := send(standby.Open)
		if err == nil && before.Follows() {
			p.succeeded = true
			p.checkPromotion(&before)
		}
		return err
	default:
	}
	return nil
}

func (p *promoter) checkPromotion(before *keyspace.Standby) {
	state, source := p.state(), p.other
	p.check(!p.torn && p.keys == source.layers[state.Reached.Layer].keys, "the promoted site has the keys of no moment")
	p.check(p.restarted, "the promoted site has its source's histories")

	if p.o.Rehearsal {
		p.seenCases["rehearsal"]++
		p.check(state.Promotion == before.Promotion && p.catalog.CheckSite() != nil, "a rehearsal attracts applications")
		return
	}
	replaced := source.layers[state.Reached.Layer].catalog.Standby.Promotion.Number
	p.check(state.Promotion.Number > max(replaced, before.Promotion.Number), "the promotion has the number %d", state.Promotion.Number)

	switch {
	case p.o.Planned:
		p.checkLossless()
		p.check(p.o.AllowFuture || state.Promoted > state.Reached.At, "timestamps go back after a planned switch")
	case !p.wrongClocks && p.dateSetAt < p.began:
		p.seenCases["unplanned promotion"]++
		p.check(state.Promoted > p.given, "the source has given out a later timestamp than the promoted site's")
	}
}

func (p *promoter) checkLossless() {
	// A search for a layer ends within Patience and ClockDifference, and its result lasts for ProofLife.
	since, ignoresClocks := p.began, p.o.Demotion != 0 && p.o.AllowFuture
	if p.dateSetAt < p.began && !p.lateLayer {
		since = max(since, p.decided-promotion.ProofLife-p.o.Patience-p.o.ClockDifference-p.pausedFor)
	}
	source := p.other
	ahead := p.futureLayer || since > p.began && source.skew-p.skew > p.o.ClockDifference || p.dateSetAt >= p.began

	// The other site has the keys of its own term only until it is reloaded.
	switch excusable := !p.namesPresent || p.keys.includes(source.keys.until(p.began)); {
	case source.state().Follows() || p.keys.includes(source.keys.until(since)):
		p.seenCases["planned switch"]++
	case excusable && ignoresClocks && p.lateLayer:
		p.seenCases[lateLayers]++
	case excusable && !ignoresClocks && ahead && !p.sawFuture:
		p.seenCases[hiddenClock]++
	default:
		p.check(false, "the planned promotion of %v has lost a write", p.began)
	}
}
