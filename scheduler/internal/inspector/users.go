package inspector

import (
	"maps"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/usage"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/finding"
)

// Callers is what a member knows of its own callers, and of those that gateways have named.
type Callers interface {
	Credentials(c *keyspace.Catalog, now time.Time) map[string][]finding.Credential
	Rejections() usage.Report
}

// userTotals adds up the reports of several servers, by user.
type userTotals map[string]*userTotal

type userTotal struct {
	finding.User
	figures admin.RequestFigures
}

func (all userTotals) of(name string) *userTotal {
	if all[name] == nil {
		all[name] = &userTotal{User: finding.User{Name: name}}
	}
	return all[name]
}

func (all userTotals) add(report usage.Report, received time.Time) {
	for _, u := range report {
		total := all.of(u.Name)
		addCounts(&total.figures.LastHour, u.LastHour, 1)
		addCounts(&total.figures.PerSecond, u.Recent, 1/max(u.RecentSpan, time.Second).Seconds())

		if u.ServedAgo != nil && received.Add(-*u.ServedAgo).After(total.LastServed) {
			total.LastServed = received.Add(-*u.ServedAgo)
		}
		for _, r := range u.Rejections {
			total.addRejection(finding.Rejection{
				Reason: r.Reason, Count: r.Count, First: received.Add(-r.FirstAgo), Last: received.Add(-r.LastAgo), Credential: r.Credential,
			})
		}
	}
}

func addCounts(sum *admin.RequestCounts, c usage.Counts, factor float64) {
	sum.Requests += factor * float64(c.Requests)
	sum.Errors += factor * float64(c.Errors)
	sum.Rejected += factor * float64(c.Rejected)
}

// addRejection joins the series of one reason, because a load balancer spreads them over the gateways.
func (u *userTotal) addRejection(r finding.Rejection) {
	at := slices.IndexFunc(u.Rejections, func(known finding.Rejection) bool { return known.Reason == r.Reason })
	if at < 0 {
		u.Rejections = append(u.Rejections, r)
		return
	}

	joined := &u.Rejections[at]
	joined.Count += r.Count
	if r.First.Before(joined.First) {
		joined.First = r.First
	}
	if r.Last.After(joined.Last) {
		joined.Last, joined.Credential = r.Last, r.Credential
	}
}

// gatewayUsers adds up the reports of the running gateways, and counts those that have sent none.
func (in *Inspector) gatewayUsers(now time.Time) (all userTotals, unreported int) {
	in.gateways.mu.Lock()
	defer in.gateways.mu.Unlock()

	all = make(userTotals)
	for _, report := range in.gateways.byAddress {
		switch {
		case report.silent(now):
		case report.users == nil:
			unreported++
		default:
			all.add(report.users, report.received)
		}
	}
	return all, unreported
}

// addUsers adds the users that findings may concern.
func (in *Inspector) addUsers(s *finding.State, c *keyspace.Catalog) {
	now := in.o.Env.Now()
	all, _ := in.gatewayUsers(now)
	if in.o.Callers != nil {
		all.add(in.o.Callers.Rejections(), now)
		for name, credentials := range in.o.Callers.Credentials(c, now) {
			all.of(name).Credentials = credentials
		}
	}

	granted := make(keyspace.Grants)
	maps.Copy(granted, c.Access.Outside)
	for i := range c.Keyspaces {
		if k := &c.Keyspaces[i]; k.State == keyspace.Enabled {
			maps.Copy(granted, k.Grants)
		}
	}

	s.TokensOff = !c.Access.AcceptsTokens()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		u := all[name].User
		_, u.Application = granted[name]
		s.Users = append(s.Users, u)
	}
}

// Usage returns what the running gateways have served to the users for whom visible is true.
func (in *Inspector) Usage(visible func(user string) bool) *admin.Usage {
	all, unreported := in.gatewayUsers(in.o.Env.Now())
	result := &admin.Usage{Users: []admin.UserUsage{}, UnreportedGateways: unreported}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !visible(name) {
			continue
		}

		u := all[name]
		shown := admin.UserUsage{User: name, RequestFigures: u.figures, LastServed: u.LastServed.UTC()}
		for _, r := range u.Rejections {
			if r.Last.After(shown.LastRejected) {
				shown.LastRejected, shown.RejectedBecause = r.Last.UTC(), string(r.Reason)
			}
		}

		result.Users = append(result.Users, shown)
		addFigures(&result.Total.PerSecond, u.figures.PerSecond)
		addFigures(&result.Total.LastHour, u.figures.LastHour)
	}
	return result
}

func addFigures(sum *admin.RequestCounts, c admin.RequestCounts) {
	sum.Requests += c.Requests
	sum.Errors += c.Errors
	sum.Rejected += c.Rejected
}
