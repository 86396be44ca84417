package links

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// stallLimit is the longest time without a success that still counts as service. Each part of the
// load normally succeeds about once a second.
const stallLimit = 5 * time.Second

type period struct{ from, to time.Time }

// late reports whether the cluster should have recovered by that time.
func (p period) late(at time.Time) bool { return at.Sub(p.from) > recoveryLimit }

// offset formats a time as seconds into the period.
func (p period) offset(at time.Time) string {
	if !at.Before(p.to) {
		return "never"
	}
	return seconds(at.Sub(p.from))
}

// progress records when one part of the load succeeds.
type progress struct {
	name string

	mu        sync.Mutex
	successes []time.Time
	lastError error
	position  client.Timestamp // of a watch or a backup
}

func (p *progress) record(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if err != nil {
		p.lastError = fmt.Errorf("at %s, %w", time.Now().Format(time.TimeOnly), err)
	} else {
		p.successes = append(p.successes, time.Now())
	}
}

// advance records a position, which counts as a success if it is both new and recent.
func (p *progress) advance(to client.Timestamp) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if to > p.position && time.Since(to.Time()) < stallLimit {
		p.successes = append(p.successes, time.Now())
	}
	p.position = max(p.position, to)
}

func (p *progress) reached(goal client.Timestamp) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.position < goal {
		return fmt.Errorf("%s is %v behind; last error: %v", p.name, goal.Time().Sub(p.position.Time()), p.lastError)
	}
	return nil
}

func (p *progress) succeededAfter(at time.Time) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	if !slices.ContainsFunc(p.successes, at.Before) {
		return fmt.Errorf("%s does not succeed; last error: %v", p.name, p.lastError)
	}
	return nil
}

// A stall is a period without a success that is longer than stallLimit.
type stall struct {
	period
	what string
}

// stalls returns the stalls within a period. With once, the first success ends that period.
func (p *progress) stalls(within period, once bool) (found []stall) {
	p.mu.Lock()
	defer p.mu.Unlock()

	last := within.from
	for _, at := range append(slices.Clone(p.successes), within.to) {
		if at.Before(within.from) || at.After(within.to) {
			continue
		}
		if at.Sub(last) > stallLimit {
			found = append(found, stall{period{last, at}, fmt.Sprintf("%s (last error: %v)", p.name, p.lastError)})
		}
		if once {
			break
		}
		last = at
	}
	return found
}

// recovery returns when the last stall has ended, and describes the stalls that ended late.
func recovery(during period, stalls []stall) (at time.Time, late []string) {
	at = during.from
	for _, s := range stalls {
		if s.to.After(at) {
			at = s.to
		}
		if during.late(s.to) {
			late = append(late, fmt.Sprintf("from %s to %s: %s", during.offset(s.from), during.offset(s.to), s.what))
		}
	}
	return at, late
}

func (g *gatewayLoad) stalls(during period) []stall {
	stalls := g.watch.stalls(during, false)
	for region, p := range g.writes {
		stalls = append(stalls, p.stalls(period{firstWrite(during, region), during.to}, region >= busyRegions)...)
	}
	return stalls
}

// checkGateways returns from when each gateway has served, and when it was first not ready.
func (l *load) checkGateways(during period, seen *observations) (service, unready string) {
	var served, notReady, complaints []string
	for i, g := range l.gateways {
		stalls := g.stalls(during)
		recovered, problems := recovery(during, stalls)
		served = append(served, during.offset(recovered))

		first, lateErr := l.checkReadiness(during, g.Name, seen.readiness[i], stalls)
		notReady = append(notReady, first)
		if lateErr != nil {
			problems = slices.Insert(problems, 0, lateErr.Error())
		}
		if len(problems) > 0 {
			shown := strings.Join(problems[:min(len(problems), 4)], "\n  ")
			complaints = append(complaints, fmt.Sprintf("%s has %d problems:\n  %s", g.Name, len(problems), shown))
		}
	}

	if len(complaints) == len(l.gateways) {
		l.t.Errorf("no gateway is ready and serves after %v\n%s", recoveryLimit, strings.Join(complaints, "\n"))
	}
	return strings.Join(served, ", "), strings.Join(notReady, ", ")
}

// checkReadiness checks that a gateway is not ready during a late stall. It returns when the gateway
// was first not ready, and an error if it was not ready at a late time.
func (l *load) checkReadiness(during period, name string, samples []readiness, stalls []stall) (first string, lateErr error) {
	first, wrong := "-", ""
	for _, r := range slices.Backward(samples) {
		if r.err != nil {
			first = during.offset(r.at)
		}
		if !during.late(r.at) {
			continue
		}
		if r.err != nil {
			lateErr = fmt.Errorf("not ready after %s s: %w", first, r.err)
			continue
		}

		for _, s := range stalls {
			if r.at.Sub(s.from) > stallLimit && r.at.Before(s.to) {
				wrong = fmt.Sprintf("after %s s, during a stall of %s", during.offset(r.at), s.what)
			}
		}
	}

	if wrong != "" {
		l.t.Errorf("%s is ready %s", name, wrong)
	}
	return first, lateErr
}

// checkBackup returns from when the backup has advanced.
func (l *load) checkBackup(during period) string {
	recovered, late := recovery(during, l.backup.stalls(during, false))
	if len(late) > 0 {
		l.t.Errorf("a stall lasts %s\n%s", strings.Join(late, ", and "), l.backup.follow.Tail(3))
	}
	return during.offset(recovered)
}
