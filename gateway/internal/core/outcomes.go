package core

import (
	"cmp"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/usage"
)

// Usage returns what the gateway has served and rejected. It must be called every few seconds.
func (s *Service) Usage() usage.Report { return s.usage.Report() }

// Count records a request that has ended with a code of package errcode, or with "ok". Without TLS,
// portKeyspace stands for the user. Requests with a token that Identify or LogIn has rejected have no
// caller, and those methods have counted them.
func (s *Service) Count(who caller.Identity, portKeyspace, code string) {
	if s.NeedsToken(who) {
		return
	}

	switch user := cmp.Or(who.User(), portKeyspace); code {
	case errcode.Unavailable, errcode.Timeout, errcode.OutcomeUnknown:
		s.usage.Failed(user)
	case errcode.NotServing: // applications try both sites of a pair, so this is no sign of use or of trouble
	case errcode.PermissionDenied:
		if s.secured { // otherwise the request came from a foreign web page
			s.countRejection(who)
		}
	default:
		s.usage.Served(user)
	}
}

// countRejection finds the reason in the catalog, because stores and etcd's API have one error for all.
func (s *Service) countRejection(who caller.Identity) {
	why := usage.NoPermission
	switch known := s.catalog.state.Load().catalog; {
	case known == nil:
	case who.HasToken() && known.Access.Token(who.Serial()) != nil && !known.Access.AcceptsTokens():
		why = usage.TokensDisabled
	case who.IsRevokedIn(known):
		why = usage.Revoked
	case who.CheckExpiry(known) != nil:
		why = usage.TokenExpired
	}
	s.usage.Rejected(who.User(), usage.Credential{Serial: who.Serial(), Token: who.HasToken()}, why)
}

// NoteScrape records a request for metrics as a use of the caller's token. A certificate is left out,
// because flotilla access enable would take its holder for an application without permissions.
func (s *Service) NoteScrape(who caller.Identity) {
	if who.HasToken() {
		s.NoteCaller(who)
	}
}
