package access

import (
	"cmp"
	"log/slog"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/usage"
	"github.com/flotillakv/flotilla/scheduler/internal/finding"
)

// Callers implements inspector.Callers. Its methods are not those of Port, because the exported
// options of package api reach that type.
type Callers struct{ Port *Port }

// Credentials returns the certificates and tokens that were accepted recently, by user.
func (callers Callers) Credentials(c *keyspace.Catalog, now time.Time) map[string][]finding.Credential {
	all := callers.Port.seen.recent(now)
	slices.SortFunc(all, func(a, b sighting) int {
		return cmp.Or(cmp.Compare(a.Who.Serial, b.Who.Serial), b.Last.Compare(a.Last))
	})

	byUser := make(map[string][]finding.Credential)
	for _, s := range all {
		if s.Who.Token || s.holder() != "" {
			byUser[s.Who.User] = append(byUser[s.Who.User], credentialOf(c, s))
		}
	}
	return byUser
}

func credentialOf(c *keyspace.Catalog, s sighting) finding.Credential {
	described := finding.Credential{Credential: usage.Credential{Serial: s.Who.Serial, Token: s.Who.Token}, First: s.First, Last: s.Last}
	expires := s.Who.Certificate.Expires

	switch t := c.Access.Token(s.Who.Serial); {
	case !s.Who.Token:
		described.Revoked = c.Revokes(s.Who)
	case t == nil:
		described.Revoked = true
	default:
		described.Revoked = slices.Contains(c.Access.Revoked, t.Serial)
		described.Created, described.Replaced, expires = time.Unix(t.Created, 0), t.Replaced, t.Expires
	}

	if expires != 0 {
		described.Expires = time.Unix(expires, 0)
	}
	return described
}

// Rejections returns the users whose revoked certificates this member has rejected. These are clients
// that use no gateway.
func (callers Callers) Rejections() usage.Report { return callers.Port.meter().Report() }

// noteRevoked counts a call with a revoked certificate. Servers have no holder, and are left out.
func (p *Port) noteRevoked(who keyspace.Caller) {
	if who.Certificate.Holder != "" {
		p.meter().Rejected(who.User, usage.Credential{Serial: who.Serial}, usage.Revoked)
	}
}

func (p *Port) meter() *usage.Meter {
	p.meterOnce.Do(func() { p.rejections = usage.NewMeter(slog.New(slog.DiscardHandler)) })
	return p.rejections
}
