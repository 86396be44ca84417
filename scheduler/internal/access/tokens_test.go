package access

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

func catalogWithTokens() *keyspace.Catalog {
	return &keyspace.Catalog{Access: keyspace.Access{Enabled: true, TokensEnabled: true}}
}

func tokenRequest(o accessadmin.TokenOptions) accessadmin.AddTokenRequest {
	_, serial, hash := keyspace.NewSecret(rand.Read)
	return accessadmin.AddTokenRequest{TokenOptions: o, Serial: serial, Hash: hash}
}

func tryAddToken(c *keyspace.Catalog, second int64, req accessadmin.AddTokenRequest) error {
	_, err := addToken(req, time.Unix(second, 0), func(name string) bool { return name == "store" })(c)
	return err
}

func mustAddToken(t *testing.T, c *keyspace.Catalog, second int64, o accessadmin.TokenOptions) keyspace.Token {
	t.Helper()
	req := tokenRequest(o)
	require.NoError(t, tryAddToken(c, second, req))
	require.NoError(t, tryAddToken(c, second, req), "a repeated request")

	decoded, err := keyspace.Decode(c.Encode())
	require.NoError(t, err)
	require.Equal(t, c, decoded)
	return *c.Access.Token(req.Serial)
}

func TestBadTokensAreRejected(t *testing.T) {
	c := catalogWithTokens()
	existing := mustAddToken(t, c, 1, accessadmin.TokenOptions{User: "shop"})

	for o, why := range map[accessadmin.TokenOptions]string{
		{}:                                        "the name of a user",
		{User: "store"}:                           "name of servers",
		{User: "shop", Keyspace: "missing"}:       "not found",
		{User: "shop", LifeSeconds: -1}:           "100 years",
		{User: "shop", LifeSeconds: 1 << 62}:      "100 years",
		{User: "shop", GraceSeconds: 1}:           "needs a token to replace",
		{User: "bank", Replaces: existing.Serial}: "name neither",
		{Replaces: "1234567890123456"}:            "does not exist",
		{Replaces: "shop"}:                        "16 hexadecimal digits",
	} {
		require.ErrorContains(t, tryAddToken(c.Clone(), 1, tokenRequest(o)), why)
	}

	req := tokenRequest(accessadmin.TokenOptions{User: "shop"})
	req.Serial = existing.Serial
	require.ErrorContains(t, tryAddToken(c, 1, req), "exists")
	req.Hash = ""
	require.ErrorContains(t, tryAddToken(c, 1, req), "SHA-256")

	for range maxUserTokens - 1 {
		mustAddToken(t, c, 1, accessadmin.TokenOptions{User: "shop"})
	}
	require.ErrorContains(t, tryAddToken(c.Clone(), 1, tokenRequest(accessadmin.TokenOptions{User: "shop"})), "limit of 100")
	mustAddToken(t, c, 1, accessadmin.TokenOptions{Replaces: existing.Serial})
}

func TestARotationNeverProlongsAToken(t *testing.T) {
	c := catalogWithTokens()
	first := mustAddToken(t, c, 100, accessadmin.TokenOptions{User: "shop", LifeSeconds: 50})

	second := mustAddToken(t, c, 140, accessadmin.TokenOptions{Replaces: first.Serial, GraceSeconds: 30})
	require.EqualValues(t, 150, c.Access.Token(first.Serial).Expires)
	require.EqualValues(t, 190, second.Expires)
	require.ErrorContains(t, tryAddToken(c, 141, tokenRequest(accessadmin.TokenOptions{Replaces: first.Serial})), "replaced already")

	third := mustAddToken(t, c, 150+int64(expiredTokenStay.Seconds()), accessadmin.TokenOptions{Replaces: second.Serial})
	require.Equal(t, []keyspace.Token{third}, c.Access.Tokens)
}

func TestARestoredRevocationSparesLaterTokens(t *testing.T) {
	c := catalogWithTokens()
	mustAddToken(t, c, 100, accessadmin.TokenOptions{User: "shop"})
	later := mustAddToken(t, c, 300, accessadmin.TokenOptions{User: "shop"})

	restoring := revokerAt(0)
	restoring.restored = true
	mustRevoke(t, restoring, c, accessadmin.RevokedUser{User: "shop", Until: time.Unix(200, 0)})
	require.Equal(t, []keyspace.Token{later}, c.Access.Tokens)

	// A revocation in this cluster takes all, even if the clock has gone back.
	_, err := revokerAt(0).revoke(c, accessadmin.RevokedUser{User: "shop"})
	require.NoError(t, err)
	require.Empty(t, c.Access.Tokens)
}
