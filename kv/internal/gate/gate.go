package gate

import (
	"context"
	"sync"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/singleflight"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/security"
)

// Catalog is a store's copy of the catalog.
type Catalog interface {
	// Index returns nil while the store lacks a catalog that it must enforce.
	Index() *keyspace.Index

	// Await returns when Index no longer returns old, or ctx has ended.
	Await(ctx context.Context, old *keyspace.Index)
}

// Options configure a Gate. Only UseMargin and Metrics may be nil.
type Options struct {
	Catalog Catalog
	TLS     *security.TLS

	// Region returns the descriptor of a replica, or nil. It must be cheap: every request asks. If it
	// lacks the request's version, a read from Backend finds out what to tell the client.
	Region  func(id uint64) *metapb.Region
	Backend backend.Backend

	// Undecided reports whether the store takes its cluster for undecided. EnsureDefault asks the
	// scheduler to give such a cluster the keyspace DEFAULT.
	Undecided     func() bool
	EnsureDefault func() error

	// UseMargin counts bytes that are put into a full keyspace, unless their sum would exceed limit.
	UseMargin func(id uint32, bytes, limit uint64) bool

	// Values tell renewals from other puts into a full keyspace.
	Values Values

	// Versions reads a key in any region of the cluster, without waiting for its lock.
	Versions func(ctx context.Context, key []byte) (client.History, error)

	WaitingBytes int // of all requests that wait
	Metrics      prometheus.Registerer
}

// A Gate admits the requests of one store. A nil Gate admits all.
type Gate struct {
	o        Options
	limiters sync.Map // of *rate.Limiter, by the id of the keyspace
	renewals sync.Map // likewise, for the bytes of renewals while it is full
	waiting  waiting
	ensuring singleflight.Group
	limited  *prometheus.CounterVec
}

// New returns a Gate.
func New(o Options) *Gate {
	g := &Gate{o: o, limited: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "flotilla_server_quota_requests_total",
		Help: "Requests above the quota of their keyspace, by keyspace and outcome: delayed or rejected.",
	}, []string{"keyspace", "outcome"})}
	g.waiting.limit = max(o.WaitingBytes, 2*waitingKeyspaceBytes)
	if o.Metrics != nil {
		o.Metrics.MustRegister(g.limited)
	}
	return g
}

// InUse reports whether the cluster may have keyspaces or rights.
func (g *Gate) InUse() bool { return g != nil && !unused(g.o.Catalog.Index()) }

func unused(x *keyspace.Index) bool { return x != nil && x.Revision == 0 }

// Try admits a request if that takes no waiting. Otherwise the caller must pass it to Admit.
func (g *Gate) Try(who keyspace.Caller, r Request, ref region.Ref) bool {
	if g == nil {
		return true
	}
	x := g.o.Catalog.Index()
	if x == nil || unused(x) {
		return x != nil && !r.V2
	}
	in := g.known(ref)
	if in == nil {
		return false
	}
	k, err := Decide(x, who, r, in)
	return err == nil && (k == nil || !needsMargin(k, r) && g.limiter(k).Allow())
}

// known returns the region with the bounds that a request means, or nil.
func (g *Gate) known(ref region.Ref) *metapb.Region {
	if in := g.o.Region(ref.Region); in != nil && region.EpochOf(in).Version == ref.Epoch.Version {
		return in
	}
	return nil
}

// Admit returns nil if a request may be served, and otherwise ErrEmpty or the error for the client.
// In either case the caller must call Done when the request has ended.
func (g *Gate) Admit(ctx context.Context, m Message, ref region.Ref) (Seat, error) {
	if g == nil || !g.InUse() && m.GetContext().GetApiVersion() != kvrpcpb.APIVersion_V2 {
		return Seat{}, nil
	}
	a := admission{Gate: g, who: g.Caller(ctx), message: m, request: Describe(m), ref: ref}
	k, err := a.awaitDecision(ctx)
	if err == nil && k != nil && k.Quota.Requests > 0 && !g.limiter(k).Allow() {
		if err = a.delay(ctx, k); err == nil {
			k, err = a.decide(ctx, g.o.Catalog.Index()) // it may have changed
		}
	}
	if err == nil && k != nil && needsMargin(k, a.request) {
		err = a.useMargin(ctx, k)
	}
	a.seat.Reader = a.reader
	return a.seat, err
}
