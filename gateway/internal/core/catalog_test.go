package core

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

var alice = caller.Named("alice")

// catalogResponse is what a scheduler decides when a fetch begins, and delivers after a delay.
type catalogResponse struct {
	shop    uint32 // the id of the keyspace "shop", or 0 if there is none
	state   keyspace.State
	revoked bool // whether alice is
	standby keyspace.Standby
	delay   time.Duration
	err     error
}

var outage = catalogResponse{delay: time.Hour}

type catalogRig struct {
	*Catalog
	t        *testing.T
	response atomic.Pointer[catalogResponse]
	fetches  atomic.Int64
}

// withCatalog runs a test in virtual time.
func withCatalog(t *testing.T, first catalogResponse, test func(*testing.T, *catalogRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &catalogRig{t: t}
		r.Catalog = NewCatalog(r.serve)
		r.respond(first)
		defer advance(2 * fetchTimeout) // a fetch may outlast its caller
		test(t, r)
	})
}

func (r *catalogRig) respond(with catalogResponse) { r.response.Store(&with) }

func (r *catalogRig) serve(ctx context.Context) (*keyspace.Catalog, error) {
	r.fetches.Add(1)
	response := r.response.Load()
	c := &keyspace.Catalog{Standby: response.standby}
	if response.shop != 0 {
		c.Keyspaces = []keyspace.Keyspace{{ID: response.shop, Name: "shop", State: cmp.Or(response.state, keyspace.Enabled)}}
	}
	if response.revoked {
		c.Access.Revoked = []string{"0"} // that of alice
	}

	select {
	case <-time.After(response.delay):
		return c, response.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (r *catalogRig) expectShop(id uint32, wait time.Duration) {
	r.t.Helper()
	began := time.Now()
	if k, err := r.keyspace(r.t.Context(), "shop"); assert.NoError(r.t, err) {
		assert.Equal(r.t, id, k.ID)
	}
	assert.Equal(r.t, wait, time.Since(began))
}

func (r *catalogRig) expectRevoked(revoked bool, wait time.Duration) {
	r.t.Helper()
	began := time.Now()
	assert.Equal(r.t, revoked, r.checkCertificate(alice) != nil)
	assert.Equal(r.t, wait, time.Since(began))
}

func (r *catalogRig) permissionsError(tls bool) error {
	_, err := r.Permissions(r.t.Context(), tls)
	return err
}

// advance lets virtual time pass.
func advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func TestCatalogSharesOneFetchForASecond(t *testing.T) {
	withCatalog(t, catalogResponse{shop: 1}, func(t *testing.T, r *catalogRig) {
		require.NoError(t, r.permissionsError(true))
		r.respond(catalogResponse{shop: 2, revoked: true})

		advance(time.Second - 1)
		r.expectShop(1, 0)
		r.expectRevoked(false, 0)
		require.Zero(t, testing.AllocsPerRun(100, func() {
			_, _ = r.keyspace(t.Context(), "shop")
			_ = r.checkCertificate(alice)
		}))

		advance(1)
		r.expectShop(2, 0)
		r.expectRevoked(true, 0)
		require.EqualValues(t, 2, r.fetches.Load())
	})
}

func TestCatalogFindsANewKeyspaceAtOnce(t *testing.T) {
	withCatalog(t, catalogResponse{shop: 1, state: keyspace.Tombstone}, func(t *testing.T, r *catalogRig) {
		require.Equal(t, errcode.FailedPrecondition, codeOf(r.keyspace(t.Context(), "shop")))
		r.respond(catalogResponse{shop: 2, state: keyspace.Disabled})
		r.expectShop(2, 0)
		r.respond(catalogResponse{shop: 3})
		r.expectShop(3, 0)
	})
}

func TestCatalogIsNotMisledByASlowResponse(t *testing.T) {
	const delay = 500 * time.Millisecond
	withCatalog(t, catalogResponse{delay: delay}, func(t *testing.T, r *catalogRig) {
		r.expectRevoked(false, revocationsWait)
		r.respond(catalogResponse{shop: 1, revoked: true})

		var requests sync.WaitGroup
		for range 20 {
			requests.Go(func() { r.expectShop(1, delay-revocationsWait) })
		}
		requests.Wait()

		advance(delay)
		r.expectRevoked(true, 0)
		require.EqualValues(t, 2, r.fetches.Load())
	})
}

func TestCatalogFetchOutlastsItsCaller(t *testing.T) {
	withCatalog(t, catalogResponse{shop: 1, delay: time.Millisecond}, func(t *testing.T, r *catalogRig) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		_, err := r.keyspace(ctx, "shop")
		require.ErrorIs(t, err, context.Canceled)

		r.expectShop(1, time.Millisecond)
		require.EqualValues(t, 1, r.fetches.Load())
	})
}

func TestCatalogKeepsNamesInAnOutage(t *testing.T) {
	withCatalog(t, catalogResponse{shop: 1}, func(t *testing.T, r *catalogRig) {
		r.expectShop(1, 0)
		r.respond(outage)
		advance(catalogLife)
		r.expectShop(1, fetchTimeout)
		r.expectShop(1, 0)

		advance(time.Hour)
		go r.expectShop(1, fetchTimeout)
		synctest.Wait()
		r.expectShop(1, 0)

		_, err := r.keyspace(t.Context(), "other")
		require.ErrorIs(t, err, context.DeadlineExceeded, "the keyspace may exist")
		require.EqualValues(t, 3, r.fetches.Load(), "a request waits for only one failure")
	})
}

func TestCatalogKeepsRevocationsInAnOutage(t *testing.T) {
	withCatalog(t, catalogResponse{revoked: true}, func(t *testing.T, r *catalogRig) {
		require.NoError(t, r.checkCertificate(caller.Identity{}))
		require.Zero(t, r.fetches.Load(), "a caller without a certificate needs no list")
		r.expectRevoked(true, 0)

		r.respond(outage)
		for range 2 {
			advance(time.Hour)
			r.expectRevoked(true, 100*time.Millisecond)
			r.expectRevoked(true, 0)
		}
	})
}

func TestCatalogPermissionsExpireUnderTLS(t *testing.T) {
	withCatalog(t, catalogResponse{}, func(t *testing.T, r *catalogRig) {
		for range 2 { // each outage has its own ten seconds
			r.respond(catalogResponse{})
			require.NoError(t, r.permissionsError(true))

			r.respond(catalogResponse{err: assert.AnError})
			require.NoError(t, r.permissionsError(true))
			advance(10*time.Second - 1)
			require.NoError(t, r.permissionsError(true))
			advance(1)
			require.Equal(t, ErrPermissionsExpired, r.permissionsError(true))
			require.NoError(t, r.permissionsError(false))
		}
	})
}

func TestCatalogRemembersARejectionUntilAFetchSucceeds(t *testing.T) {
	rejection := errcode.New(errcode.PermissionDenied, "the certificate is revoked")
	for _, tls := range []bool{false, true} {
		withCatalog(t, catalogResponse{err: rejection}, func(t *testing.T, r *catalogRig) {
			require.Equal(t, rejection, r.permissionsError(tls))
			r.respond(outage)
			require.Equal(t, rejection, r.permissionsError(tls))

			advance(time.Hour)
			r.respond(catalogResponse{err: rejection})
			require.Equal(t, rejection, r.permissionsError(tls))
			r.respond(catalogResponse{})
			require.NoError(t, r.permissionsError(tls))
		})
	}
}

// A request's fetch postpones the expiry of the permissions, so its result must reach etcd's
// endpoints even if all their own fetches fail.
func TestCatalogPermissionsIncludeWhatARequestHasFetched(t *testing.T) {
	withCatalog(t, catalogResponse{revoked: true}, func(t *testing.T, r *catalogRig) {
		r.expectRevoked(true, 0)
		r.respond(outage)

		c, err := r.Permissions(t.Context(), true)
		require.NoError(t, err)
		require.NotEmpty(t, c.Access.Revoked)
	})
}
