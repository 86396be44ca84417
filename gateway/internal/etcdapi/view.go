package etcdapi

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/security/authority"
)

// retireDelay lets the calls of a replaced store finish.
const retireDelay = 5 * time.Second

// view is what one catalog means for an endpoint. It is never changed.
type view struct {
	err error // why nobody is served; only the binding may be set then

	catalog  *keyspace.Catalog
	keyspace *keyspace.Keyspace
	binding  *binding
	limiter  *rate.Limiter // nil without a quota of requests
}

// binding is an open store.
type binding struct {
	bindingKey
	store   *etcdstore.Store
	retire  func()          // closes it after retireDelay
	counted etcdstore.Stats // are in the metrics already
}

// bindingKey has what cannot change while a store is open.
type bindingKey struct {
	keyspaceID uint32
	user       caller.Identity

	// Beside a store of 0.6.0 the gateway commits its own writes, also deletions, renewals and
	// compactions. They are puts to the journal, which stores reject in a full keyspace. So the gateway
	// uses an administrator's exemption from the quota, and checkSpace alone keeps the clients' puts out.
	exempt bool
}

// allows returns nil if a caller has a right now.
func (v *view) allows(id caller.Identity, right keyspace.Right) error {
	if v.err != nil {
		return v.err
	}

	if err := id.CheckExpiry(v.catalog); err != nil {
		return err
	}

	var who keyspace.Caller
	if id != (caller.Identity{}) {
		var err error
		if who, err = id.Among(v.catalog.Roles); err != nil {
			return err
		}
	}

	if v.catalog.Allows(who, v.keyspace, right) {
		return nil
	}
	if err := v.catalog.CheckCertificates(who); err != nil {
		return err
	}
	return keyspace.Denied.Errorf("user %q may not %s this keyspace: see flotilla access grant", who.User, right)
}

// viewOf returns the next view. It opens a store unless the present one still fits.
func (e *endpoint) viewOf(ctx context.Context, c *keyspace.Catalog) *view {
	k := c.Named(e.Keyspace)
	if err := e.checkServable(c, k); err != nil {
		return &view{err: err}
	}

	last := e.view.Load()
	next := &view{catalog: c, keyspace: k, binding: last.binding, limiter: limiterFor(k.Quota, last.limiter)}
	key := bindingKey{keyspaceID: k.ID, user: e.server.forwardedUser(c.Roles), exempt: k.Full}
	if next.binding == nil || next.binding.bindingKey != key {
		var err error
		if next.binding, err = e.bind(ctx, key); err != nil {
			return &view{err: status.Errorf(codes.Unavailable, "flotilla: open keyspace %q: %v", e.Keyspace, err)}
		}
	}

	next.binding.store.NoteRecovery(client.Timestamp(k.RecoveredAt))
	return next
}

// checkServable returns errors that clients do not retry. A watch would otherwise wait for the next
// keyspace of this name, and resume there at a revision that means nothing.
func (e *endpoint) checkServable(c *keyspace.Catalog, k *keyspace.Keyspace) error {
	if err := c.CheckServing(); err != nil {
		return status.Errorf(codes.FailedPrecondition, "flotilla: %v", err)
	}

	var why string
	switch {
	case k == nil || k.State == keyspace.Creating:
		why = fmt.Sprintf("does not exist: restore it, or start an empty one with flotilla keyspace create %s --etcd", e.Keyspace)
	case !k.Etcd():
		why = "was not created for etcd's API: create another with flotilla keyspace create NAME --etcd"
	case k.State == keyspace.Disabled:
		why = "is disabled: ask an administrator to run flotilla keyspace enable"
	case k.State != keyspace.Enabled:
		why = "was dropped"
	case e.server.o.TLS.Enabled() && c.Roles == nil:
		why = "has permissions that the gateway may not see: " +
			"list the gateway's common name in security.cert-gateway-cn of every scheduler and store"
	default:
		return nil
	}
	return status.Errorf(codes.FailedPrecondition, "flotilla: keyspace %q %s", e.Keyspace, why)
}

// forwardedUser returns whom the gateway names to the stores. An administrator needs no grant, so
// leases expire and readers are served whichever user loses a permission.
func (s *Server) forwardedUser(roles *keyspace.Roles) caller.Identity {
	switch {
	case !s.o.TLS.Enabled():
		return caller.Identity{}
	case len(roles.Admins) > 0:
		return caller.Named(slices.Min(roles.Admins)) // schedulers may list them in different orders
	}
	return caller.Named(string(authority.Admin))
}

func (e *endpoint) bind(ctx context.Context, key bindingKey) (*binding, error) {
	s := e.server
	o := s.o.Client
	o.ClusterID, o.Keyspace, o.AllKeyspaces = s.o.Scheduler.ClusterID(), e.Keyspace, key.exempt
	o.DialOptions = append(slices.Clip(o.DialOptions), caller.Forward(key.user))
	o.Budget = s.o.Service.Timeout() * 3 / 4 // a write that the deadline interrupts has an unknown outcome
	kv := client.New(client.Scheduler(s.o.Scheduler), o)

	// The client looks the name up itself, and may find a newer keyspace, which has other grants.
	found, err := kv.Keyspace(ctx)
	if err == nil && found.ID != key.keyspaceID {
		err = client.ErrKeyspaceNotFound
	}
	if err != nil {
		kv.Close()
		return nil, err
	}

	store := etcdstore.Open(etcdstore.Options{
		Keyspace: e.Keyspace, Client: kv, Scheduler: s.o.Scheduler, LifeTime: e.lifeTime, Logger: e.log,
		CacheBytes: s.cacheShare(), Links: s.links, Patience: o.Budget,
	})
	open, end := context.WithCancel(s.ctx)
	s.tasks.Go(func() {
		<-open.Done()
		store.Close()
		kv.Close()
	})

	e.clusterID.Store(hashID(fmt.Sprint(o.ClusterID, "/", key.keyspaceID)))
	return &binding{bindingKey: key, store: store, retire: func() { time.AfterFunc(retireDelay, end) }}, nil
}

// StoppedKeyspaces returns the keyspaces that are not served until they are restored or rebuilt, or
// until an undo has finished. It also returns the latter alone.
func (s *Server) StoppedKeyspaces() (names, undoing []string) {
	for _, e := range s.endpoints() {
		if b := e.view.Load().binding; b != nil && b.store.NeedsRepair() {
			names = append(names, e.Keyspace)
			if b.store.AwaitsUndo() {
				undoing = append(undoing, e.Keyspace)
			}
		}
	}
	return names, undoing
}

// cacheShare returns the bytes that each endpoint may cache. REQUIRES: there is an endpoint.
func (s *Server) cacheShare() int { return s.o.CacheBytes / len(s.endpoints()) }

// lifeTime returns how long the keyspace's versions live, or 0 while that is unknown.
func (e *endpoint) lifeTime() time.Duration {
	life := e.server.schedulerPoller.gcLifeTime()
	if k := e.view.Load().keyspace; k != nil {
		if own := k.History().LifeTime; own != 0 && (life == 0 || own < life) {
			return own
		}
	}
	return life
}

// publish puts a view in force, also for the calls that wait.
func (e *endpoint) publish(next *view) {
	last := e.view.Swap(next)
	e.recheckParked()
	if last.binding != nil && last.binding != next.binding {
		last.binding.retire()
	}

	switch {
	case next.err == nil && last.err != nil:
		e.log.Info("etcd endpoint has found its keyspace", "id", next.keyspace.ID)
	case next.err != nil && (last.err == nil || last.err.Error() != next.err.Error()):
		e.log.Warn("etcd endpoint rejects all requests", "why", status.Convert(next.err).Message())
	}
}
