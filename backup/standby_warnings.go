package backup

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// describe returns the promotion at a position, with what the operator must know about it.
func (p *promoter) describe(catalog *keyspace.Catalog, at keyspace.Position) Promotion {
	result := Promotion{Reached: reachedAt(at), Lossless: p.o.Planned}
	warnf := func(format string, args ...any) {
		result.Warnings = append(result.Warnings, fmt.Sprintf(format, args...))
	}

	source, access := &catalog.Standby.Source, &catalog.Access
	if len(source.Raw) > 0 {
		warnf("%s", lacksRawKeys(source.Raw))
	}
	if len(source.Dropping) > 0 {
		warnf("the source had dropped the %s; here that is only disabled until you drop it again", problem.Keyspaces(source.Dropping))
	}

	switch {
	case source.Permissions && !access.Enabled && p.o.WithoutPermissions:
		warnf("permissions are on at the source, and off here: %s", permissionsStayOff)
	case source.Permissions && !access.Enabled:
		warnf("permissions are on at the source, so the promotion turns them on here")
	case !source.Permissions && access.Enabled:
		warnf("permissions are off at the source, and on here: applications need grants")
	}

	warnOfRevocations(catalog, warnf)
	warnOfTokens(source, access, warnf)
	return result
}

// warnOfRevocations names what only one of the two clusters has revoked.
func warnOfRevocations(catalog *keyspace.Catalog, warnf func(format string, args ...any)) {
	source, access := &catalog.Standby.Source, &catalog.Access
	if names := catalog.RevokedOnlyHere(); len(names) > 0 {
		warnf("these credentials are revoked here, although they may have worked at the source: %s", strings.Join(names, ", "))
	}

	var spared []string
	for _, user := range slices.Sorted(maps.Keys(source.Users)) {
		if source.Users[user].Spared {
			spared = append(spared, user)
		}
	}
	if rekeyed := catalog.RekeyedAtSource(); len(rekeyed) > 0 {
		warnf("the source has replaced the keys of these users, so their earlier folders and tokens are revoked here too; "+
			"flotilla app rekey writes new ones: %s", quoteAll(rekeyed))
	}
	if len(spared) > 0 {
		warnf("the source has revoked these users, whose folders here stay valid because this cluster needs them; "+
			"if their keys were stolen too, use flotilla access revoke: %s", quoteAll(spared))
	}
	if len(source.Revoked) > 0 && !access.Pair.On {
		warnf("the source has revoked these single certificates, which says nothing about this cluster's; if their holders have "+
			"folders here, use flotilla access revoke: %s", strings.Join(source.Revoked, ", "))
	}
}

// warnOfTokens names the users whose tokens differ between the two clusters.
func warnOfTokens(source *keyspace.Source, access *keyspace.Access, warnf func(format string, args ...any)) {
	var ownTokens, lacking []string
	for _, t := range access.Tokens {
		if source.Tokens[t.Serial] == "" && slices.Contains(source.LostTokens, t.User) {
			ownTokens = append(ownTokens, t.User)
		}
	}
	if len(ownTokens) > 0 {
		warnf("the source has revoked or replaced tokens of these users, whose tokens here stay valid; "+
			"see flotilla access token list: %s", quoteAll(ownTokens))
	}

	for _, user := range source.Tokens {
		if !slices.ContainsFunc(access.Tokens, func(t keyspace.Token) bool { return t.User == user }) {
			lacking = append(lacking, user)
		}
	}
	if len(lacking) > 0 {
		warnf("these users have a token at the source, and need flotilla access token add here: %s", quoteAll(lacking))
	}

	if access.Pair.On && !source.SharesTokens && len(source.Tokens) > 0 {
		warnf("this cluster is paired, but has not copied the source's latest tokens: the source or its backup job was not paired or upgraded")
	}
}

// quoteAll lists each name once, in order.
func quoteAll(names []string) string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = fmt.Sprintf("%q", name)
	}
	return strings.Join(quoted, ", ")
}
