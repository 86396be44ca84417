package core

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	catalogLife     = time.Second // the age at which a request renews the copy
	fetchTimeout    = 3 * time.Second
	revocationsWait = 100 * time.Millisecond
	catalogPatience = 10 * time.Second // outlasts an election of the schedulers
)

// ErrPermissionsExpired means that the gateway has not reached a scheduler for too long.
var ErrPermissionsExpired = errors.New("the gateway reaches no scheduler, and cannot check permissions")

// Catalog is the gateway's copy of the scheduler's catalog. It is safe for concurrent use, and
// reading a fresh copy needs no lock and no allocation.
//
// Its uses have different rules, because an old copy does different harm to each:
//
//   - The name of an enabled keyspace is trusted for catalogLife. Any other name causes a fetch, so
//     a new keyspace is found at once. In an outage, names keep their meaning, because the stores
//     continue to serve raw keys. Once a fetch has failed, a request with a known name waits only
//     for a fetch that it has started.
//   - Revocations protect what the gateway serves without a store: names, timestamps and its own
//     memory. The list may lag, because the stores protect the keys. One request renews it after
//     catalogLife, and waits no longer than revocationsWait. In an outage, the last list stays.
//   - Permissions of etcd's API are checked by the gateway alone, which could serve serializable
//     reads to a revoked caller for ever. They therefore expire when fetches have failed for
//     catalogPatience, unless there is no TLS and hence no permissions. With or without TLS, they
//     expire at once when the scheduler rejects the gateway. Only a successful fetch restores them.
//   - The cluster's role and the number of its promotion admit requests for siteLife. A rejection needs
//     a new fetch, so a promotion takes effect at once. In an outage the last copy decides, but the probe
//     /serving fails after catalogPatience.
//
// Tokens follow the rules of revocations and of permissions, and awaitNext has that for a new one.
//
// One fetch runs at a time, so an older response never replaces a newer one.
type Catalog struct {
	fetch func(context.Context) (*keyspace.Catalog, error)
	state atomic.Pointer[catalogState]

	awaiting atomic.Int64 // the calls in awaitNext
}

// catalogState is never changed once it is published.
type catalogState struct {
	catalog *keyspace.Catalog // of the last successful fetch, or nil
	byName  map[string]*keyspace.Keyspace
	deleted deletedTokens
	site    *site

	fetchedAt time.Time // when the last successful fetch began

	// checked is when the last fetch began. After a failure it is when that fetch ended, so that
	// requests get a pause between two timeouts.
	checked time.Time
	fetches uint64        // how many have ended
	pending chan struct{} // closed when the running fetch ends; nil if none runs

	// A successful fetch clears these fields.
	err          error // of the last fetch
	rejection    error // the last err with which the scheduler rejected the gateway
	failingSince time.Time
}

// NewCatalog returns an empty copy. It calls fetch on first use.
func NewCatalog(fetch func(context.Context) (*keyspace.Catalog, error)) *Catalog {
	c := &Catalog{fetch: fetch}
	c.state.Store(new(catalogState))
	return c
}

// keyspace returns the keyspace that has a name now.
func (c *Catalog) keyspace(ctx context.Context, name string) (*keyspace.Keyspace, error) {
	if err := keyspace.CheckName(name); err != nil {
		return nil, Invalid("%v", err)
	}

	arrived := time.Now()
	s, err := c.renewUnless(ctx, func(s *catalogState) bool {
		k, retrying := s.byName[name], s.err != nil && s.pending != nil
		return k != nil && k.State == keyspace.Enabled && (s.freshAt(arrived) || retrying)
	})
	if err != nil {
		return nil, &client.Canceled{Op: "look up the keyspace", Cause: err}
	}

	switch k := s.byName[name]; {
	case k != nil:
		return k, nil
	case s.err != nil:
		return nil, s.err
	case name == keyspace.DefaultName: // its first write creates it
		return &keyspace.Keyspace{ID: keyspace.DefaultID, Name: name}, nil
	}
	return nil, errcode.New(errcode.FailedPrecondition,
		fmt.Sprintf("the cluster has no keyspace %q: see flotilla keyspace list", name))
}

// checkCertificate returns a *keyspace.Refusal if the caller's certificate or token is known to be revoked.
func (c *Catalog) checkCertificate(who caller.Identity) error {
	if who == (caller.Identity{}) {
		return nil
	}

	c.renewBriefly()
	if known := c.state.Load().catalog; known != nil {
		return who.CheckIn(known)
	}
	return nil
}

// renewBriefly starts a fetch if one is due, and then waits no longer than revocationsWait.
func (c *Catalog) renewBriefly() {
	if s := c.state.Load(); s.pending == nil && !s.freshAt(time.Now()) {
		if done, started := c.startFetch(s); started {
			select {
			case <-done:
			case <-time.After(revocationsWait):
			}
		}
	}
}

// Permissions renews the copy, and returns the catalog against which etcd's callers are checked.
// The result is nil before the first successful fetch, and stays the same pointer until the next.
// An error is ErrPermissionsExpired, the scheduler's rejection of the gateway, or that of ctx.
func (c *Catalog) Permissions(ctx context.Context, tls bool) (*keyspace.Catalog, error) {
	s, err := c.renewUnless(ctx, func(*catalogState) bool { return false })
	switch {
	case err != nil:
		return nil, err
	case tls && s.err != nil && !isRejection(s.err) && time.Since(s.failingSince) >= catalogPatience:
		return nil, ErrPermissionsExpired
	case s.rejection != nil:
		return nil, s.rejection
	}
	return s.catalog, nil
}

// CheckAdministrator returns an error unless the schedulers list the caller among the administrators
// or the servers. In an outage the last list stays, because a gateway is most often examined then.
func (c *Catalog) CheckAdministrator(ctx context.Context, who caller.Identity) error {
	s, err := c.renewUnless(ctx, func(s *catalogState) bool { return s.freshAt(time.Now()) })
	switch {
	case err != nil:
		return &client.Canceled{Op: "look up the administrators", Cause: err}
	case s.catalog == nil:
		return s.err
	}

	if roles := s.catalog.Roles; roles != nil {
		if holder, err := who.Among(roles); err == nil && holder.Privileged {
			return nil
		}
	}
	return errcode.New(errcode.PermissionDenied,
		"this route needs the certificate of an administrator, whose name is in security.cert-admin-cn of the schedulers")
}

// renewUnless returns the first state that suffices, or that comes from a fetch that began or
// failed during the call. Its only error is that of ctx.
func (c *Catalog) renewUnless(ctx context.Context, suffices func(*catalogState) bool) (*catalogState, error) {
	first := c.state.Load()
	wanted := first.fetches + 1
	if first.pending != nil {
		// The response to the running fetch may be older than a keyspace or a grant that the
		// caller has just created.
		wanted++
	}

	for s := first; ; s = c.state.Load() {
		failed := s.err != nil && s.fetches > first.fetches
		if suffices(s) || s.fetches >= wanted || failed {
			return s, nil
		}

		done := s.pending
		if done == nil {
			var started bool
			if done, started = c.startFetch(s); !started {
				continue
			}
		}

		select {
		case <-done:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// awaitFetch returns the state after a fetch that began or failed during the call, or nil if ctx ends
// first. It starts no fetch sooner than pause after the last.
func (c *Catalog) awaitFetch(ctx context.Context, pause time.Duration) *catalogState {
	// A fetch that is running is older than the call, and the next one is due after it.
	arrived := time.Now()
	for s := c.state.Load(); ctx.Err() == nil; s = c.state.Load() {
		switch due := s.checked.Add(pause); {
		case s.checked.After(arrived):
			return s
		case s.pending != nil:
			select {
			case <-s.pending:
			case <-ctx.Done():
			}
		case time.Now().Before(due):
			_ = env.Real().Sleep(ctx, time.Until(due))
		default:
			c.startFetch(s)
		}
	}
	return nil
}

// startFetch starts a fetch from a state that has none, unless another call has done so first.
func (c *Catalog) startFetch(idle *catalogState) (done chan struct{}, started bool) {
	running := *idle
	running.pending = make(chan struct{})
	if !c.state.CompareAndSwap(idle, &running) {
		return nil, false
	}

	go func() {
		next := c.fetchAfter(idle)
		c.state.Store(next)
		if idle.site != nil && next.site != idle.site {
			close(idle.site.replaced)
		}
		close(running.pending)
	}()
	return running.pending, true
}

// fetchAfter returns the next state. Many calls share it, so no call's context can end the fetch.
func (c *Catalog) fetchAfter(last *catalogState) *catalogState {
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
	defer cancel()

	began := time.Now()
	fetched, err := c.fetch(ctx)
	if err != nil {
		return last.afterFailure(err)
	}

	byName := make(map[string]*keyspace.Keyspace, len(fetched.Keyspaces))
	for i := range fetched.Keyspaces {
		if k := &fetched.Keyspaces[i]; k.State != keyspace.Tombstone {
			byName[k.Name] = k
		}
	}
	return &catalogState{
		catalog: fetched, byName: byName, deleted: last.deleted.after(last.catalog, fetched),
		site: last.site.after(fetched), fetchedAt: began, checked: began, fetches: last.fetches + 1,
	}
}

func (s *catalogState) afterFailure(err error) *catalogState {
	next := *s
	next.fetches++
	next.checked, next.err = time.Now(), err
	if s.err == nil {
		next.failingSince = next.checked
	}
	if isRejection(err) {
		next.rejection = err
	}
	return &next
}

func (s *catalogState) freshAt(t time.Time) bool { return t.Sub(s.checked) < catalogLife }

func isRejection(err error) bool {
	entry, _ := errcode.Of(err)
	return entry.Code == errcode.PermissionDenied
}
