package server

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/clustertime"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
)

const (
	// The schedulers compare their dates among themselves if they have enoughHosts, because a new
	// leader can ask them at once. Otherwise the stores' hosts count too.
	enoughHosts = 3

	// readingLife is how long a host's date counts. It outlasts two heartbeats of a store.
	readingLife = 30 * time.Second

	// A new leader waits at most firstDatesTimeout for the dates of the other schedulers. A scheduler
	// reports none until it knows the new leader, and is asked again after firstDatesPause.
	firstDatesTimeout = 500 * time.Millisecond
	firstDatesPause   = 5 * time.Millisecond
)

// hostClocks compares the dates of the hosts during one term, and keeps the cluster's time. The dates
// arrive in the inspector's probes of the schedulers, and in the heartbeats of the stores.
type hostClocks struct {
	agreed clustertime.Clock // unset while the cluster has only this host

	own     env.Env // has this host's date
	self    string  // this host
	members func() []member.Info
	stores  func() []*cluster.Store
	ask     func(ctx context.Context, url string) *pdpb.GetMembersResponse
	log     *slog.Logger

	mu       sync.Mutex
	readings map[string]hostReading // by host
	basis    clustertime.Basis
	ownWrong bool // what the log has said last

	latest clustertime.Reading // the latest date of any host

	// guessed is true if the time has moved to one of the dates of hosts that disagree, after an outage.
	guessed bool
}

type hostReading struct {
	clustertime.Reading
	abstains bool // the host's release reports no date
}

// openClocks finds the cluster's time. bound is the bound of timestamps that the last term has left.
func (s *Server) openClocks(ctx context.Context, t *term, bound time.Time) *hostClocks {
	c := &hostClocks{
		own: s.host.Clock, self: hostOf(s.clientURL), members: s.member.List, stores: t.cluster.Stores,
		ask: s.membersKnownTo, log: s.log, readings: make(map[string]hostReading),
	}

	// This member may have had a wrong date all along, so the time continues from the last term.
	c.agreed.Set(lastTermEnd(bound, c.own.Now(), s.window()))
	c.mu.Lock()
	c.decide()
	c.mu.Unlock()
	c.awaitMajority(ctx)

	if bound.UnixMilli() == 0 && !c.rests(clustertime.Disputed) { // a new cluster has no other time
		c.agreed.Forget()
	}
	return c
}

// lastTermEnd estimates when the last term ended. After a crash that was up to a window before the
// bound of timestamps, and after an orderly end it was at the bound. The date chooses between these
// only if it agrees with the bound.
func lastTermEnd(bound, date time.Time, window time.Duration) time.Time {
	earliest := bound.Add(-window)
	if !clustertime.Close(date, bound) {
		return earliest
	}
	return earliest.Add(min(max(date.Sub(earliest), 0), window))
}

// awaitMajority asks the other schedulers until most hosts agree. A member that is down delays that
// only if the others disagree. With too few hosts the others could be no majority, so it asks nobody.
func (c *hostClocks) awaitMajority(ctx context.Context) {
	if len(c.schedulerHosts()) < enoughHosts {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, firstDatesTimeout)
	defer cancel()

	var calls sync.WaitGroup
	for _, url := range c.memberURLs() {
		if hostOf(url) == c.self {
			continue
		}
		calls.Go(func() {
			for c.askMember(ctx, url).GetLeader() == nil {
				if env.Real().Sleep(ctx, firstDatesPause) != nil {
					return
				}
			}
			if c.rests(clustertime.Majority) {
				cancel()
			}
		})
	}
	calls.Wait()
}

// askMember is like Server.membersKnownTo, and records the member's date.
func (c *hostClocks) askMember(ctx context.Context, url string) *pdpb.GetMembersResponse {
	began := time.Now()
	list := c.ask(ctx, url)
	if list.GetLeader() != nil && time.Since(began) < clustertime.Tolerance {
		c.observe(url, extpb.GetMembersResponse(list).Vitals().Clock)
	}
	return list
}

// observe takes the date of the server at an address or URL, or zero if that server reports none.
func (c *hostClocks) observe(server string, date time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readings[hostOf(server)] = hostReading{clustertime.Read(date), date.IsZero()}
	c.decide()
}

// decide updates the cluster's time. REQUIRES: c.mu.
func (c *hostClocks) decide() {
	maps.DeleteFunc(c.readings, func(_ string, r hostReading) bool { return r.Age() > readingLife })
	hosts := slices.DeleteFunc(c.otherHosts(), func(host string) bool { return c.readings[host].abstains })
	if len(hosts) == 0 {
		c.agreed.Forget()
		c.basis = clustertime.Unconfirmed
		return
	}

	own := c.own.Now().Round(0)
	dates := []time.Time{own}
	for _, host := range hosts {
		if r, found := c.readings[host]; found {
			dates = append(dates, r.Now())
		}
	}
	now, known := c.agreed.Running()
	if !known {
		now = own
	}
	before := now
	now, c.basis = clustertime.Agree(now, dates, 1+len(hosts))
	c.agreed.Set(now)
	c.latest = clustertime.Read(slices.MaxFunc(dates, time.Time.Compare))
	c.guessed = c.basis != clustertime.Majority && (c.guessed || !clustertime.Close(before, now))

	if wrong := !clustertime.Close(own, now); wrong != c.ownWrong && c.basis != clustertime.Unconfirmed {
		c.ownWrong = wrong
		if wrong {
			c.log.Warn("this host's date differs from the cluster's time, and is not used: check its time service",
				"ahead", own.Sub(now).Round(time.Second))
		} else {
			c.log.Info("this host's date agrees with the cluster's time again")
		}
	}
}

// otherHosts returns the hosts whose dates count, without this one.
func (c *hostClocks) otherHosts() []string {
	hosts := c.schedulerHosts()
	if len(hosts) < enoughHosts {
		for _, s := range c.stores() {
			if !s.Removed() && s.Meta.LastHeartbeat != 0 {
				hosts[hostOf(s.Meta.Address)] = true
			}
		}
	}

	delete(hosts, c.self)
	return slices.Collect(maps.Keys(hosts))
}

func (c *hostClocks) schedulerHosts() map[string]bool {
	hosts := map[string]bool{c.self: true}
	for _, url := range c.memberURLs() {
		hosts[hostOf(url)] = true
	}
	return hosts
}

// memberURLs returns the client URLs of the schedulers that vote.
func (c *hostClocks) memberURLs() (urls []string) {
	for _, x := range c.members() {
		if !x.Learner && len(x.ClientURLs) > 0 {
			urls = append(urls, x.ClientURLs[0])
		}
	}
	return urls
}

// rests reports whether the cluster's time has at least the given basis.
func (c *hostClocks) rests(on clustertime.Basis) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.basis >= on
}

// env returns the clock that timestamps follow.
func (c *hostClocks) env() env.Env { return c.agreed.Env(c.own) }

// ownAhead returns how far this host's date is ahead of the cluster's time, or 0 if they agree.
func (c *hostClocks) ownAhead() time.Duration {
	date := c.own.Now()
	return date.Sub(c.agreed.Correct(date))
}

// outageEnd returns the time at which the term begins. An outage that ends too early would hide lost
// writes from watches, so without a majority a later date of this host counts.
func (c *hostClocks) outageEnd() time.Time {
	if c.ownAhead() > 0 && !c.rests(clustertime.Majority) {
		return c.own.Now()
	}
	return c.env().Now()
}

// addTime adds the cluster's time to a response, if other hosts have had a part in it.
func (c *hostClocks) addTime(fields *extpb.ClusterFields) {
	if _, known := c.agreed.Running(); !known || !c.rests(clustertime.Disputed) {
		return
	}

	earliest, latest := c.bounds()
	fields.AddClusterTime(uint64(max(earliest.UnixMilli(), 0)))

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.guessed {
		fields.AddLatestDate(uint64(max(latest.UnixMilli(), 0)))
	}
}

// bounds returns the time by which something may be deleted, and the time from which a new deadline
// counts. They differ only without a majority. The cluster's time may then be behind after an outage,
// or may continue timestamps that were ahead of every date.
func (c *hostClocks) bounds() (earliest, latest time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	now, known := c.agreed.Running()
	switch date := c.latest.Now(); {
	case !known, c.basis == clustertime.Majority:
		now = c.env().Now()
		return now, now
	case date.Before(now):
		return date, now
	default:
		return now, date
	}
}

// isWrong reports whether the date of the member at a client URL is known to be wrong.
func (c *hostClocks) isWrong(url string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	now, known := c.agreed.Running()
	if !known || c.basis == clustertime.Unconfirmed {
		return false
	}
	if hostOf(url) == c.self {
		return !clustertime.Close(c.own.Now(), now)
	}
	r, found := c.readings[hostOf(url)]
	return found && !r.abstains && !clustertime.Close(r.Now(), now)
}

// hostOf returns the host of an address or URL. The names of this machine count as one host, because
// they have one clock. Other loopback addresses stand for separate hosts in a rehearsal.
func hostOf(server string) string {
	host := hosts.NameOf(server) // servers without a port share the host ""
	if host == "localhost" || host == "::1" {
		return "127.0.0.1"
	}
	return host
}

// hasWrongClock implements member.RosterOptions.WrongClock.
func (s *Server) hasWrongClock(url string) bool {
	t := s.term.Load()
	return t != nil && t.clocks.isWrong(url)
}

// clusterEnv is the server's Env, whose date is corrected while the server leads.
type clusterEnv struct {
	env.Env
	server *Server
}

func (s *Server) clusterEnv() env.Env { return clusterEnv{s.env, s} }

// Now implements env.Env.
func (e clusterEnv) Now() time.Time {
	if t := e.server.term.Load(); t != nil {
		return t.clocks.agreed.Correct(e.Env.Now())
	}
	return e.Env.Now()
}
