package backup

import (
	"slices"
	"strings"
)

// leaveOutTokens removes the tokens from the catalog that is restored, and names their users. No
// backup can know of a revocation after its end, so a restored token might be a stolen one. That also
// holds for the backups of a paired cluster, which have the hashes.
func (r *restoration) leaveOutTokens() {
	access := &r.backup.Catalog.Access
	var users []string
	for _, t := range access.Tokens {
		users = append(users, t.User)
	}
	slices.Sort(users)
	access.Tokens, access.TokensEnabled = nil, false

	if len(users) > 0 && r.whole() {
		r.notef("tokens are not restored; run flotilla access token enable, and flotilla access token add for these users: %s",
			strings.Join(slices.Compact(users), ", "))
	}
}
