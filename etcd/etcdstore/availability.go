package etcdstore

import "time"

const (
	// outage is the delay from which a Store assumes that clients could not renew their leases.
	outage = 2 * time.Second

	// longWait is the same for a wait in a queue.
	longWait = 5 * time.Second

	// maxGrace limits the seconds that a lease gets after an outage.
	maxGrace = 30

	// delayMemory is how long a slow round or commit makes leases last longer.
	delayMemory = 5 * time.Second

	// takeoverAllowance is the time in which gateways deliver the renewals that a broken link or a change of
	// sequencer has held up.
	takeoverAllowance = time.Second
)

// availability is what a Store knows about the delays of renewals. A renewal that was sent in time
// must not lose against the expiry of its lease, however long it has to wait.
type availability struct {
	recovered time.Time // the end of the last outage
	postponed time.Time // no lease ends before

	delay recentLongest // of rounds, commits and reads
	wait  recentLongest // for the writer, and on links

	slowReads int       // of the rows of leases, in progress
	lastTick  time.Time // shows a pause of the process
}

// recentLongest remembers the longest of some durations for delayMemory.
type recentLongest struct {
	longest time.Duration
	noted   time.Time
}

func (r *recentLongest) note(now time.Time, d time.Duration) {
	if d >= r.at(now) {
		r.longest, r.noted = d, now
	}
}

func (r *recentLongest) at(now time.Time) time.Duration {
	if now.Sub(r.noted) > delayMemory {
		return 0
	}
	return r.longest
}

func (x *expiry) noteOutage() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.recovered = x.now()
}

// noteDelay takes the time of a request to the cluster.
func (x *expiry) noteDelay(d time.Duration) {
	if x.ignoresDelays {
		return
	}

	x.mu.Lock()
	defer x.mu.Unlock()

	if d >= outage {
		x.recovered = x.now()
	} else {
		x.delay.note(x.now(), d)
	}
}

// noteWait takes a time that a renewal may have spent behind other requests. One large request must not
// prolong all leases, so this is an outage only if renewals may have timed out.
func (x *expiry) noteWait(d time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.wait.note(x.now(), d)
	if d >= longWait {
		x.recovered = x.now()
	}
}

// watchRead keeps leases from ending while a read of their rows is slow. The renewals that wait
// behind such a read are not known yet.
func (x *expiry) watchRead() (finished func()) {
	count := func(n int) {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.slowReads += n
	}

	began, slow := time.Now(), time.AfterFunc(commitAllowance, func() { count(1) })
	return func() {
		x.noteDelay(time.Since(began))
		if !slow.Stop() {
			count(-1)
		}
	}
}

// tick must be called every expiryTick.
func (x *expiry) tick() {
	x.mu.Lock()
	late := x.lateness()
	x.mu.Unlock()
	x.noteDelay(late)

	x.mu.Lock()
	defer x.mu.Unlock()
	x.lastTick = time.Now()
}

// lateness returns by how much the next tick is overdue.
func (a *availability) lateness() time.Duration {
	if a.lastTick.IsZero() {
		return 0
	}
	return time.Since(a.lastTick) - expiryTick
}

func (x *expiry) postpone() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.postponed = x.now().Add(takeoverAllowance)
}

func (x *expiry) availableFor() time.Duration {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.now().Sub(x.recovered)
}

// adoptAvailability replaces the Store's own outages, such as its start, by those that the other side
// of a subscription knows. No lease would otherwise end while the sequencer keeps changing.
func (x *expiry) adoptAvailability(availableFor time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.recovered = x.now().Add(-availableFor)
}

// commitMargin returns what a new deadline needs beyond commitAllowance to outlast its commit.
func (x *expiry) commitMargin() time.Duration {
	x.mu.Lock()
	defer x.mu.Unlock()
	return max(2*x.delay.at(x.now())-commitAllowance, 0)
}

// spares is sparesAt for a lease with its stored deadline.
func (x *expiry) spares(l lease) bool { return x.sparesAt(x.afterJump(l), x.earliestTime()) }

// sparesAt reports whether a lease's deadline has not passed at clock, or its holder may have tried in
// vain to renew it. A renewal waits for the earlier ones of its stream, and so for two delays.
func (x *expiry) sparesAt(l lease, clock int64) bool {
	x.mu.Lock()
	defer x.mu.Unlock()

	now := x.now()
	allowance := commitAllowance + 2*max(x.delay.at(now), x.wait.at(now), x.lateness())
	grace := time.Duration(min(l.ttl, maxGrace)) * time.Second
	delayed := now.Sub(x.recovered) < grace || now.Before(x.postponed) || x.slowReads > 0
	return l.live() && (delayed || l.deadline >= clock-allowance.Milliseconds())
}
