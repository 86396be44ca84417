package core

import (
	"slices"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// maxDeletedTokens limits the tokens that a gateway remembers after they have left the catalog.
const maxDeletedTokens = 1024

// deletedTokens lists the tokens that have left the catalog while this gateway ran, the oldest first.
// Revoking a token deletes it, so without this list its holder would look like a stranger. The list
// never admits a caller.
type deletedTokens []keyspace.Token

// after returns the list that follows a fetch. It does not change d.
func (d deletedTokens) after(last, fetched *keyspace.Catalog) deletedTokens {
	if last == nil {
		return d
	}

	d = slices.Clip(d)
	for _, t := range last.Access.Tokens {
		if fetched.Access.Token(t.Serial) == nil {
			d = append(d, t)
		}
	}
	return d[max(0, len(d)-maxDeletedTokens):]
}

// find returns the token with a serial number, or nil.
func (d deletedTokens) find(serial string) *keyspace.Token {
	if i := slices.IndexFunc(d, func(t keyspace.Token) bool { return t.Serial == serial }); i >= 0 {
		return &d[i]
	}
	return nil
}
