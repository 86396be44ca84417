package core

import (
	"context"
	"crypto/rand"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

func TestSecretReadsTheHeadersOfAllClients(t *testing.T) {
	for header, want := range map[string]string{"Bearer s": "s", "bearer  s ": "s", "s": "s", "Basic s": "", "": "", "Bearer s t": ""} {
		assert.Equal(t, want, Secret(header), header)
	}
	assert.Equal(t, "s", Secret("Basic x", "s"))
}

func TestOverTLSNoCallBeginsWithoutACredential(t *testing.T) {
	_, err := (&Service{secured: true}).Begin(t.Context(), caller.Identity{}, 0)
	require.ErrorIs(t, err, ErrNoCredential)
}

func TestANewTokenWorksAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stored := &keyspace.Catalog{Roles: new(keyspace.Roles), Access: keyspace.Access{Enabled: true, TokensEnabled: true}}
		c := NewCatalog(func(context.Context) (*keyspace.Catalog, error) { return stored.Clone(), nil })
		_, err := c.Permissions(t.Context(), true)
		require.NoError(t, err)

		secret, serial, hash := keyspace.NewSecret(rand.Read)
		stored.Access.AddToken(keyspace.Token{Serial: serial, Hash: hash, User: "shop"})
		_, err = c.token(t.Context(), secret)
		require.NoError(t, err)
	})
}

func TestUnknownTokensCauseOneFetchASecond(t *testing.T) {
	withCatalog(t, catalogResponse{delay: time.Millisecond}, func(t *testing.T, r *catalogRig) {
		unknown, _, _ := keyspace.NewSecret(rand.Read)
		began := time.Now()
		var all sync.WaitGroup
		for range maxAwaitingTokens {
			all.Go(func() {
				for range 10 {
					_, err := r.token(t.Context(), unknown)
					assert.ErrorIs(t, err, ErrBadToken)
				}
			})
		}

		synctest.Wait()
		_, err := r.token(t.Context(), unknown)
		assert.ErrorContains(t, err, "too many requests")
		all.Wait()
		assert.LessOrEqual(t, r.fetches.Load(), int64(time.Since(began)/catalogLife)+1)

		// The token may be valid, so its client must try again, or try another gateway.
		r.respond(outage)
		_, err = r.token(t.Context(), unknown)
		assert.ErrorContains(t, err, "reaches no scheduler")
	})
}
