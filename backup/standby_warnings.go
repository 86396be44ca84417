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

	var rekeyed, spared []string
	for _, user := range slices.Sorted(maps.Keys(source.Users)) {
		switch own, _ := access.RevokedUser(user); {
		case source.Users[user].Spared:
			spared = append(spared, user)
		case own.ExceptSerial != "" && own.Until == source.Users[user].Applied:
			rekeyed = append(rekeyed, user)
		}
	}
	if len(rekeyed) > 0 {
		warnf("the source has replaced the keys of these users, so their earlier folders and tokens are revoked here too; "+
			"flotilla app rekey writes new ones: %s", quoteAll(rekeyed))
	}
	if len(spared) > 0 {
		warnf("the source has revoked these users, whose folders here stay valid because this cluster needs them; "+
			"if their keys were stolen too, use flotilla access revoke: %s", quoteAll(spared))
	}
	if len(source.Revoked) > 0 {
		warnf("the source has revoked these single certificates, which says nothing about this cluster's; if their holders have "+
			"folders here, use flotilla access revoke: %s", strings.Join(source.Revoked, ", "))
	}

	hasToken := func(user string) bool {
		return slices.ContainsFunc(access.Tokens, func(t keyspace.Token) bool { return t.User == user })
	}
	if users := slices.DeleteFunc(slices.Clone(source.LostTokens), func(user string) bool { return !hasToken(user) }); len(users) > 0 {
		warnf("the source has revoked or replaced tokens of these users, whose tokens here stay valid; "+
			"see flotilla access token list: %s", quoteAll(users))
	}

	var lacking []string
	for _, user := range source.Tokens {
		if !hasToken(user) {
			lacking = append(lacking, user)
		}
	}
	if slices.Sort(lacking); len(lacking) > 0 {
		warnf("these users have a token at the source, and need flotilla access token add here: %s", quoteAll(slices.Compact(lacking)))
	}
	return result
}

func quoteAll(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = fmt.Sprintf("%q", name)
	}
	return strings.Join(quoted, ", ")
}
