package core

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// revocations keeps revoked callers from what the gateway serves without a store: the names of
// keyspaces, timestamps, and its own memory. The list may lag, because the stores protect the keys.
type revocations struct {
	fetch func(context.Context) (*keyspace.Catalog, error)
	list  atomic.Pointer[keyspace.Catalog] // has only Access.Revoked
	asked atomic.Pointer[time.Time]
}

// revocationsWait is how long a request waits for a newer list.
const revocationsWait = 100 * time.Millisecond

// CheckCertificate rejects a revoked certificate. Begin does so too, so it is for the routes that
// begin no call.
func (s *Service) CheckCertificate(who caller.Identity) error { return s.revoked.check(who) }

// check returns a *keyspace.Refusal if the caller's certificate is known to be revoked. One request
// in every catalogLife renews the list.
func (r *revocations) check(who caller.Identity) error {
	if who == (caller.Identity{}) {
		return nil
	}
	if last := r.asked.Load(); (last == nil || time.Since(*last) >= catalogLife) && r.asked.CompareAndSwap(last, new(time.Now())) {
		done := make(chan struct{})
		go r.renew(done)
		select {
		case <-done:
		case <-time.After(revocationsWait):
		}
	}
	if list := r.list.Load(); list != nil {
		return list.CheckCertificates(keyspace.Caller{Serial: who.Serial()})
	}
	return nil
}

func (r *revocations) renew(done chan<- struct{}) {
	defer close(done)
	ctx, cancel := context.WithTimeout(context.Background(), catalogLife)
	defer cancel()
	if c, err := r.fetch(ctx); err == nil { // otherwise the last list stays
		r.list.Store(&keyspace.Catalog{Access: keyspace.Access{Revoked: c.Access.Revoked}})
	}
}
