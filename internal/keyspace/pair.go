package keyspace

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// Pair is what a cluster needs to share the credentials of applications with another site. The zero
// value is that of a cluster that has never been paired.
//
// Revoking a token deletes it, so a site must tell a token that it has revoked from one that it has
// never had. Each site therefore numbers the tokens that it issues, and Issued is a version vector: a
// cluster that lacks a token with a number up to Issued[site] has revoked it. For example, east issues
// its tokens 1 and 2, and west copies both. East revokes 1, and is lost. When east later follows west,
// which still has both, it does not take 1 back. When west follows east again, it deletes 1.
type Pair struct {
	On     bool              `json:"on,omitempty"` // the scheduler accepts another site's certificates
	Site   uint64            `json:"site"`         // this cluster's id
	Issued map[uint64]uint64 `json:"issued,omitempty"`

	// Since is when the cluster was first paired, in Unix nanoseconds. It is 0 once the cluster has
	// copied the other site's revoked users.
	Since int64 `json:"since,omitempty"`
}

// SetPaired records whether the cluster with an id is paired. The end of a pair keeps the numbers of
// tokens, so that a revoked token cannot return if the pair is formed again.
func (c *Catalog) SetPaired(on bool, id uint64, now time.Time) {
	a := &c.Access
	a.Pair.On = on
	if !on {
		return
	}

	// The source may be lost by now, and its revoked certificates would pass the handshake.
	a.RevokeCertificates(c.Standby.Source.Revoked)

	if a.Pair.Site == 0 {
		a.Pair.Site, a.Pair.Since = id, now.UnixNano()
		for i := range a.Tokens {
			a.Pair.number(&a.Tokens[i])
		}
	}
}

// number makes a token one of this site's. The numbers also rise with the time, so that a cluster that
// has gone back to an older catalog uses none twice.
func (p *Pair) number(t *Token) {
	t.Site, t.Number = p.Site, max(p.Issued[p.Site]+1, uint64(t.Created))
	p.Learn(t.Site, t.Number)
}

// Learn records that the cluster knows a site's tokens up to a number.
func (p *Pair) Learn(site, number uint64) {
	if p.Issued == nil {
		p.Issued = make(map[uint64]uint64)
	}
	p.Issued[site] = max(p.Issued[site], number)
}

// Knows reports whether the cluster has a token, or has had it.
func (p *Pair) Knows(t Token) bool { return t.Number != 0 && t.Number <= p.Issued[t.Site] }

// RevokeCertificates adds serial numbers to Revoked.
func (a *Access) RevokeCertificates(serials []string) {
	a.Revoked = slices.Compact(slices.Sorted(slices.Values(slices.Concat(a.Revoked, serials))))
}

// IsUnused reports whether the cluster has never changed its role, and has nothing that an application
// could use. REQUIRES: c has all grants.
func (c *Catalog) IsUnused() bool {
	isUsed := func(k Keyspace) bool { return k.ID != DefaultID || len(k.Grants) > 0 }
	return c.Standby.Since == 0 && c.Access.Enabled && len(c.Access.Outside) == 0 && !slices.ContainsFunc(c.Keyspaces, isUsed)
}

// RevokedOnlyHere names the credentials that a paired standby rejects, and its source may still accept.
// The source learns of them only when it becomes the standby.
func (c *Catalog) RevokedOnlyHere() (names []string) {
	source := &c.Standby.Source
	if !c.Access.Pair.On || !source.Paired {
		return nil
	}

	for _, r := range c.Access.RevokedUsers {
		if copied := source.Users[r.User]; !r.Precaution && r.Until > copied.Until && r.Until != copied.Applied {
			names = append(names, fmt.Sprintf("user %q", r.User))
		}
	}
	for _, serial := range slices.Sorted(maps.Keys(source.Tokens)) {
		if source.SharesTokens && c.Access.Token(serial) == nil {
			names = append(names, "token "+serial)
		}
	}
	for _, serial := range c.Access.Revoked {
		if _, found := slices.BinarySearch(source.Revoked, serial); !found {
			names = append(names, "certificate "+serial)
		}
	}
	return names
}
