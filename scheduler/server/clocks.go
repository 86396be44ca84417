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

	// A new leader waits at most firstDatesTimeout for the dates of the other schedulers. A scheduler
	// reports none until it knows the new leader, and is asked again after firstDatesPause.
	firstDatesTimeout = 500 * time.Millisecond
	firstDatesPause   = 5 * time.Millisecond

	// The first leader of a cluster waits longer, because it has no earlier term to continue from, and
	// timestamps never go back.
	newClusterTimeout = 3 * time.Second
)

// hostClocks collects the dates of the hosts during one term, and publishes the time that package
// clustertime derives from them. The dates arrive in the inspector's probes of the schedulers, and in
// the heartbeats of the stores.
type hostClocks struct {
	agreed clustertime.Clock // a copy of the agreement's time, which timestamps read without a lock

	own     env.Env // has this host's date
	self    string  // this host
	members func() []member.Info
	stores  func() []*cluster.Store
	ask     func(ctx context.Context, url string) *pdpb.GetMembersResponse
	log     *slog.Logger

	mu        sync.Mutex
	agreement *clustertime.Agreement
	ownWrong  bool // what the log has said last
}

// openClocks finds the cluster's time. bound is the bound of timestamps that the last term has left.
func (s *Server) openClocks(ctx context.Context, t *term, bound time.Time) *hostClocks {
	c := &hostClocks{
		own: s.host.Clock, self: hostOf(s.clientURL), members: s.member.List, stores: t.cluster.Stores,
		ask: s.membersKnownTo, log: s.log,
	}

	// This member may have had a wrong date all along, so the time continues from the last term.
	c.agreement = clustertime.NewAgreement(lastTermEnd(bound, c.own.Now(), s.window()), c.readOwn())
	c.update(func(own clustertime.Reading) { c.agreement.Decide(c.otherHosts(), own) })
	isNew := bound.UnixMilli() == 0
	c.awaitMajority(ctx, isNew)

	if isNew && !c.hasBasis(clustertime.Disputed) { // a new cluster has no other time
		c.update(func(clustertime.Reading) { c.agreement.Forget() })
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
// only if the others disagree, or in a new cluster. With too few hosts the others could be no majority,
// so it asks nobody.
func (c *hostClocks) awaitMajority(ctx context.Context, newCluster bool) {
	timeout := firstDatesTimeout
	if newCluster {
		timeout = newClusterTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	// The founders publish their client URLs only after the first election.
	unpublished := func(x member.Info) bool { return !x.Learner && len(x.ClientURLs) == 0 }
	for newCluster && slices.ContainsFunc(c.members(), unpublished) && ctx.Err() == nil {
		_ = env.Real().Sleep(ctx, firstDatesPause)
	}
	if len(c.schedulerHosts()) < enoughHosts {
		return
	}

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
			if c.hasBasis(clustertime.Majority) {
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
	c.update(func(own clustertime.Reading) {
		c.agreement.Observe(hostOf(server), date, own)
		c.agreement.Decide(c.otherHosts(), own)
	})
}

func (c *hostClocks) readOwn() clustertime.Reading { return clustertime.Read(c.own.Now()) }

// update changes the agreement, and publishes the result.
func (c *hostClocks) update(change func(own clustertime.Reading)) {
	c.mu.Lock()
	defer c.mu.Unlock()

	change(c.readOwn())

	// The change may have waited for the lists of members and stores, so the date is read again.
	own := c.readOwn()
	if now, known := c.agreement.Time(own); known {
		c.agreed.Set(now)
	} else {
		c.agreed.Forget()
	}

	ahead, confirmed := c.agreement.OwnError(own)
	if !confirmed || c.ownWrong == (ahead != 0) {
		return
	}
	c.ownWrong = ahead != 0
	if c.ownWrong {
		c.log.Warn("this host's date differs from the cluster's time, and is not used: check its time service",
			"ahead", ahead.Round(time.Second))
	} else {
		c.log.Info("this host's date agrees with the cluster's time again")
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

// hasBasis reports whether the cluster's time has at least the given basis.
func (c *hostClocks) hasBasis(b clustertime.Basis) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.agreement.HasBasis(b)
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
	if c.ownAhead() > 0 && !c.hasBasis(clustertime.Majority) {
		return c.own.Now()
	}
	return c.env().Now()
}

// addTime adds the cluster's time to a response, if other hosts have had a part in it.
func (c *hostClocks) addTime(fields *extpb.ClusterFields) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.agreement.HasBasis(clustertime.Disputed) {
		return
	}

	earliest, latest := c.agreement.Bounds(c.readOwn())
	fields.AddClusterTime(uint64(max(earliest.UnixMilli(), 0)))
	if c.agreement.Guessed() {
		fields.AddLatestDate(uint64(max(latest.UnixMilli(), 0)))
	}
}

// bounds is [clustertime.Agreement.Bounds].
func (c *hostClocks) bounds() (earliest, latest time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.agreement.Bounds(c.readOwn())
}

// isWrong reports whether the date of the member at a client URL is known to be wrong.
func (c *hostClocks) isWrong(url string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if host := hostOf(url); host != c.self {
		return c.agreement.IsWrong(host, c.readOwn())
	}
	ahead, _ := c.agreement.OwnError(c.readOwn())
	return ahead != 0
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
