package scope

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/client/internal/cache"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
	"github.com/flotillakv/flotilla/proto/kind"
)

// The methods of a client's Locator that a Scope may need.
type (
	catalogSource interface {
		Catalog(context.Context) (*keyspace.Catalog, error)
	}

	// KindSource tells the kind of the cluster.
	KindSource interface {
		Kind(context.Context) (kind.Kind, error)
	}
)

var errLocator = keyspace.NotFound.Errorf("the client's Locator cannot look up keyspaces; use Dial, or the Locator from Scheduler")

// Scope is the part of a cluster that a client works in. It is safe for concurrent use.
type Scope struct {
	name    string
	all     bool
	locator any
	lookups *env.Slots

	found    atomic.Pointer[keyspace.Keyspace] // set before raw and txn
	reused   atomic.Bool                       // an earlier keyspace may have had the name
	raw, txn atomic.Pointer[Keys]
}

// New returns the scope of a client with the options Keyspace and AllKeyspaces.
func New(name string, all bool, locator any, e env.Env) *Scope {
	s := &Scope{name: name, all: all, locator: locator, lookups: env.NewSlots(e, 1)}
	if name == "" {
		s.txn.Store(WholeTxn)
		if !all {
			s.raw.Store(wholeRaw)
		}
	}
	return s
}

// Cached returns the keys of a mode, or nil if they need LookUp.
func (s *Scope) Cached(m keyspace.Mode) *Keys {
	if m == keyspace.Raw {
		return s.raw.Load()
	}
	return s.txn.Load()
}

// Keyspace returns the keyspace that LookUp has found, or nil.
func (s *Scope) Keyspace() *keyspace.Keyspace { return s.found.Load() }

// ID returns the id of the keyspace that LookUp has found, or 0.
func (s *Scope) ID() uint32 {
	if k := s.found.Load(); k != nil {
		return k.ID
	}
	return 0
}

// IsForeign reports whether a position may belong to another keyspace than the client's. A position
// without an id does if it is from a time when an earlier keyspace may have had the name.
func (s *Scope) IsForeign(id uint32, at time.Time) bool {
	switch k := s.found.Load(); {
	case k == nil:
		return false
	case id != 0:
		return id != k.ID
	default:
		return s.reused.Load() && at.Unix() <= k.CreatedAt
	}
}

// LookUp asks the scheduler for the keys of a mode. A *keyspace.Refusal is final.
func (s *Scope) LookUp(ctx context.Context, m keyspace.Mode) (*Keys, error) {
	if err := s.lookups.Acquire(ctx); err != nil {
		return nil, err
	}
	defer s.lookups.Release()
	if keys := s.Cached(m); keys != nil {
		return keys, nil
	}
	if s.name == "" {
		return s.allRawKeys(ctx)
	}
	k, err := s.find(ctx)
	if err != nil {
		return nil, err
	}
	ranges := k.Ranges()
	s.found.Store(k)
	s.raw.Store(inRange(ranges[0], k.V2()))
	s.txn.Store(inRange(ranges[len(ranges)-1], true))
	return s.Cached(m), nil
}

func (s *Scope) allRawKeys(ctx context.Context) (*Keys, error) {
	switch is, err := s.kind(ctx); {
	case err != nil:
		return nil, err
	case is == kind.Undecided: // the next operation asks again
		return wholeRaw, nil
	case is == kind.Transactional:
		s.raw.Store(wholeRawV2)
	default:
		s.raw.Store(wholeRaw)
	}
	return s.raw.Load(), nil
}

func (s *Scope) kind(ctx context.Context) (kind.Kind, error) {
	if source, ok := s.locator.(KindSource); ok {
		return source.Kind(ctx)
	}
	return "", errLocator
}

func (s *Scope) find(ctx context.Context) (*keyspace.Keyspace, error) {
	source, ok := s.locator.(catalogSource)
	if !ok {
		return nil, errLocator
	}
	catalog, err := source.Catalog(ctx)
	if err != nil {
		return nil, err
	}
	if k := catalog.Named(s.name); k != nil && k.State != keyspace.Creating {
		switch {
		case s.all:
		case k.State == keyspace.Disabled && catalog.Standby.Role != keyspace.Serving: // enabling would not help
			return nil, catalog.CheckServing()
		case k.State == keyspace.Disabled:
			return nil, keyspace.NotEnabled.Errorf("keyspace %q is disabled: ask an administrator to run flotilla keyspace enable", s.name)
		case k.State == keyspace.Archived:
			return nil, keyspace.NotEnabled.Errorf("keyspace %q has been dropped", s.name)
		}
		s.reused.Store(catalog.MayReuseName(k))
		return new(*k), nil // a copy lets the catalog be freed
	}
	if s.name == keyspace.DefaultName {
		// The first write to an undecided cluster creates it. Another client's write may have just
		// made the cluster transactional, so in that case the stores decide.
		if is, err := s.kind(ctx); err != nil || is == kind.Undecided || is == kind.Transactional {
			return &keyspace.Keyspace{ID: keyspace.DefaultID, Name: s.name}, err
		}
	}
	return nil, keyspace.NotFound.Errorf("the cluster has no keyspace %q", s.name)
}

// Context returns the context of a command. The keys of the command's mode must have been looked up.
func (s *Scope) Context(ctx context.Context, r *cache.Region, cmd wire.Command) *kvrpcpb.Context {
	if s.name == "" && !s.all {
		return r.Context
	}
	c := r.MarkedContext(s.Mark)
	if s.raw.Load() == wholeRawV2 && wire.IsRaw(cmd) {
		c = new(*c)
		c.ApiVersion = kvrpcpb.APIVersion_V2
	}
	if id := extpb.ClaimFrom(ctx); id != 0 {
		c = new(*c)
		extpb.Unshare(extpb.Context(c)).AddClaim(id)
	}
	if s.name != "" {
		return c
	}

	if id := extpb.KeyspaceFrom(ctx); id != 0 {
		c = new(*c)
		extpb.Unshare(extpb.Context(c)).AddKeyspace(id) // other requests share the original
	}
	return c
}

// V2 reports whether requests for the keys that LookUp has returned use API V2.
func (s *Scope) V2(keys *Keys) bool {
	k := s.found.Load()
	return keys == wholeRawV2 || k != nil && k.V2()
}

// Mark adds to a context what all requests of the client have in common.
func (s *Scope) Mark(c *kvrpcpb.Context) {
	if k := s.found.Load(); k != nil && k.V2() {
		c.ApiVersion, c.KeyspaceId = kvrpcpb.APIVersion_V2, k.ID
	}
	if id := s.ID(); id != 0 {
		extpb.Context(c).AddKeyspace(id)
	}
	if s.all {
		extpb.Context(c).AddAllKeyspaces(true)
	}
	if k := s.found.Load(); s.all || k != nil && k.Etcd() {
		extpb.Context(c).AddReadsCompressedEtcd(true)
	}
}
