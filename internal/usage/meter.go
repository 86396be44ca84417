package usage

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// seriesPause ends a series of rejections. It is longer than the pauses between the restarts
	// of a program that keeps failing.
	seriesPause = 10 * time.Minute

	// logInterval is the least time between two log lines about one user and reason.
	logInterval = 5 * time.Minute
)

// Meter counts the requests of each user. It is safe for concurrent use, and counting a request
// that was not rejected needs no lock.
type Meter struct {
	log   *slog.Logger
	began time.Time

	mu       sync.Mutex                          // for all changes other than those of counters
	accounts atomic.Pointer[map[string]*account] // by user; replaced as a whole
}

type account struct {
	requests, errors, rejected atomic.Uint64
	served                     atomic.Int64 // nanoseconds from Meter.began to the last served request, plus 1

	minute, hour window
	series       map[Reason]*series
}

type series struct {
	count               uint64
	first, last, logged time.Time
	credential          Credential
}

// NewMeter returns a Meter that logs rejections.
func NewMeter(log *slog.Logger) *Meter {
	m := &Meter{log: log, began: time.Now()}
	m.accounts.Store(&map[string]*account{})
	return m
}

// Served counts a request that got its response, even if that says that the request was invalid.
func (m *Meter) Served(user string) {
	if a := m.accountOf(user); a != nil {
		a.requests.Add(1)
		a.served.Store(int64(time.Since(m.began)) + 1)
	}
}

// Failed counts a request that the cluster or a limit of the gateway has failed.
func (m *Meter) Failed(user string) {
	if a := m.accountOf(user); a != nil {
		a.requests.Add(1)
		a.errors.Add(1)
	}
}

// Rejected counts a request whose caller has proved that it holds the credential.
func (m *Meter) Rejected(user string, credential Credential, why Reason) {
	a := m.accountOf(user)
	if a == nil {
		return
	}
	a.requests.Add(1)
	a.rejected.Add(1)

	if m.extendSeries(a, credential, why) {
		m.log.Warn("requests of a known user are rejected: see flotilla status",
			"user", user, "reason", string(why), "serial", credential.Serial, "token", credential.Token)
	}
}

// extendSeries records a rejection, and reports whether a log line is due.
func (m *Meter) extendSeries(a *account, credential Credential, why Reason) (log bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	now, s := time.Now(), a.series[why]
	if s == nil || now.Sub(s.last) > seriesPause {
		s = &series{first: now}
		a.series[why] = s
	}
	s.count++
	s.last, s.credential = now, credential

	if now.Sub(s.logged) < logInterval {
		return false
	}
	s.logged = now
	return true
}

// accountOf returns nil if the user cannot be counted.
func (m *Meter) accountOf(user string) *account {
	known := *m.accounts.Load()
	if a := known[user]; a != nil || len(known) >= MaxUsers || len(user) > MaxNameBytes {
		return a
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	next := maps.Clone(*m.accounts.Load())
	if next[user] == nil && len(next) < MaxUsers {
		now := time.Now()
		next[user] = &account{
			minute: newWindow(now, time.Minute, 5*time.Second), hour: newWindow(now, time.Hour, time.Minute),
			series: make(map[Reason]*series),
		}
		m.accounts.Store(&next)
	}
	return next[user]
}

// Report returns the present report, and forgets idle users. It must be called every few seconds,
// because it also takes the samples from which later reports are calculated.
func (m *Meter) Report() Report {
	m.mu.Lock()
	defer m.mu.Unlock()

	now, known := time.Now(), *m.accounts.Load()
	report, kept := Report{}, make(map[string]*account, len(known))
	for _, name := range slices.Sorted(maps.Keys(known)) {
		u := m.describe(name, known[name], now)

		// A full Meter gives up its idle users early, so that it can count the active ones.
		idle := u.LastHour.Requests == 0 || len(known) >= MaxUsers && u.Recent.Requests == 0
		if !idle {
			report, kept[name] = append(report, u), known[name]
		}
	}
	m.accounts.Store(&kept)
	return report
}

// describe returns one user of a report. REQUIRES: m.mu.
func (m *Meter) describe(name string, a *account, now time.Time) User {
	u := User{Name: name}
	total := Counts{Errors: a.errors.Load(), Rejected: a.rejected.Load(), Requests: a.requests.Load()}
	u.Recent, u.RecentSpan = a.minute.advance(now, total)
	u.LastHour, _ = a.hour.advance(now, total)

	if served := time.Duration(a.served.Load()); served != 0 {
		u.ServedAgo = new(max(now.Sub(m.began)-served+1, 0))
	}
	for _, why := range Reasons {
		if s := a.series[why]; s != nil && now.Sub(s.last) <= seriesPause {
			u.Rejections = append(u.Rejections, Rejection{why, s.count, now.Sub(s.first), now.Sub(s.last), s.credential})
		}
	}
	return u
}
