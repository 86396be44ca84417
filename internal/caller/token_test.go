package caller

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/clustertime"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/security"
)

func TestATokenHasNoRole(t *testing.T) {
	token := OfToken(&keyspace.Token{Serial: "f1", User: "admin", Keyspace: "shop"})
	for _, lists := range []*security.TLS{
		{AdminCN: []string{"admin", "client"}, GatewayCN: []string{"gateway"}},
		{AllowedCN: []string{"gateway"}, GatewayCN: []string{"gateway", "client"}},
	} {
		who, err := original(identity("gateway", "gateway", "a"), []string{token.encode()}, lists)
		require.NoError(t, err)
		require.Equal(t, keyspace.Caller{User: "admin", Serial: "f1", Via: "a", Token: true}, who)
	}
}

func TestATokenExpiresByTheClustersTime(t *testing.T) {
	token := keyspace.Token{Serial: "f1", User: "shop", Expires: time.Now().Add(-time.Hour).Unix()}
	c := new(keyspace.Catalog)
	c.Access.AddToken(token)
	require.ErrorContains(t, OfToken(&token).CheckExpiry(c), "has expired")

	clock := new(clustertime.Clock)
	clock.Set(time.Now().Add(-2 * time.Hour)) // this machine's date is ahead
	c.Clock = clock
	require.NoError(t, OfToken(&token).CheckExpiry(c))
}
