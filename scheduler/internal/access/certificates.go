package access

import (
	"cmp"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"

	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/security/authority"
)

// A certificate counts as replaced once its user has a later one, unless both are in use: the
// earlier one was seen more than reportDelay after the later one's first call, and within
// replacedAfter. A program may run on several machines, of which one lacks the renewed folder.
const (
	reportDelay   = 15 * time.Second // gateways name their callers every ten seconds
	replacedAfter = time.Hour
)

// certificatesOf describes each certificate once, sorted by user.
func certificatesOf(c *keyspace.Catalog, sightings []sighting) []accessadmin.Certificate {
	all := []accessadmin.Certificate{}
	for _, s := range sightings {
		one := accessadmin.Certificate{User: s.holder(), Serial: s.Who.Serial, Administrator: s.Who.Privileged, LastSeen: s.Last.UTC()}
		if s.Who.Certificate.Missing {
			s.Who.Certificate = certinfo.Info{Holder: one.User}
		} else {
			one.Expires = time.Unix(s.Who.Certificate.Expires, 0).UTC()
		}
		one.Revoked = c.Revokes(s.Who)
		all = append(all, one)
	}

	slices.SortFunc(all, func(a, b accessadmin.Certificate) int {
		return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Serial, b.Serial), b.Expires.Compare(a.Expires))
	})
	return slices.CompactFunc(all, func(a, b accessadmin.Certificate) bool { return a.User == b.User && a.Serial == b.Serial })
}

// Expiring returns the users with a certificate in use that expires soon, and the first such time.
func (p *Port) Expiring(now time.Time) map[string]time.Time {
	x := p.Guard.Index()
	if x == nil {
		return nil
	}
	return expiring(x.Catalog, p.seen.sightings(now), now)
}

func expiring(c *keyspace.Catalog, sightings []sighting, now time.Time) map[string]time.Time {
	sightings = slices.DeleteFunc(sightings, func(s sighting) bool {
		// Servers report their own files. They are among the users while a list of names is empty.
		return s.Who.Certificate.Missing || c.Revokes(s.Who) || authority.Role(s.holder()).Serves()
	})
	latest := make(map[string]sighting)
	for _, s := range sightings {
		if s.Who.Certificate.Expires > latest[s.holder()].Who.Certificate.Expires {
			latest[s.holder()] = s
		}
	}

	users := make(map[string]time.Time)
	for _, s := range sightings {
		if now.Unix() <= s.Who.Certificate.WarnFrom || s.replacedBy(latest[s.holder()], now) {
			continue
		}
		end := time.Unix(s.Who.Certificate.Expires, 0)
		if first, found := users[s.holder()]; !found || end.Before(first) {
			users[s.holder()] = end
		}
	}
	return users
}

func (s sighting) replacedBy(later sighting, now time.Time) bool {
	bothInUse := s.Last.Sub(later.First) > reportDelay && now.Sub(s.Last) < replacedAfter
	return later.Who.Certificate.Expires > s.Who.Certificate.Expires && !bothInUse
}
