package core

import (
	"cmp"
	"context"
	"log/slog"
	"runtime"
	"time"

	"github.com/flotillakv/flotilla/gateway/internal/fair"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
	"github.com/flotillakv/flotilla/internal/usage"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// DefaultMemory is the default of Options.Memory.
const DefaultMemory = 384 << 20

// Options configures a Service.
type Options struct {
	Scheduler *scheduler.Client // stays open until the service is closed
	Client    client.Options    // for the stores, including the credentials
	Memory    int64             // a third for requests, and the rest for responses; the default is DefaultMemory
	Timeout   time.Duration     // of one call other than a watch; the default is 20 seconds
	Secured   bool              // the ports have TLS, so every call needs a certificate or a token

	// These are optional. Reached is called whenever a limit rejects or ends something of an
	// application, with one of the names in package linkcheck. It must not block.
	Connections *Connections
	Reached     func(application, limit string)
}

// Service serves the calls of all transports. It is safe for concurrent use.
type Service struct {
	clusterID func() uint64 // 0 until a scheduler has responded, which Call.open ensures
	timeout   time.Duration
	secured   bool
	cluster   *cluster
	catalog   *Catalog
	clients   *clients
	usage     *usage.Meter

	connections *Connections // may be nil
	reached     func(application, limit string)

	calls, arriving, parked, lists, watches, orderedWatches *resource // of places
	requests, responses                                     *resource // of bytes

	company           fair.Company
	reading, encoding *fair.Turns

	watching   context.Context
	endWatches context.CancelFunc
}

// New returns a service. It connects to the stores on first use.
func New(o Options) *Service {
	s := &Service{
		clusterID: o.Scheduler.ClusterID,
		timeout:   cmp.Or(o.Timeout, 20*time.Second),
		secured:   o.Secured,
		cluster:   &cluster{scheduler: o.Scheduler},
		catalog:   NewCatalog(o.Scheduler.Catalog),
		usage:     usage.NewMeter(cmp.Or(o.Client.Logger, slog.New(slog.DiscardHandler))),
	}
	o.Client.Budget = s.timeout * 3 / 4 // a write that the deadline interrupts has an unknown outcome
	s.clients = &clients{
		locator: client.Scheduler(o.Scheduler), options: o.Client,
		opened: make(chan struct{}, 1), open: map[clientKey]*pooled{}, noted: map[caller.Identity]uint64{},
	}
	s.setLimits(o)
	s.watching, s.endWatches = context.WithCancel(context.Background())
	return s
}

func (s *Service) setLimits(o Options) {
	s.connections, s.reached = o.Connections, o.Reached
	if s.reached == nil {
		s.reached = func(_, _ string) {}
	}
	divide := func(size int64, what, limit string) *resource {
		return &resource{fair.NewPool(size), what, limit, s.reached}
	}

	processors := runtime.GOMAXPROCS(0)
	s.reading, s.encoding = fair.NewTurns(&s.company, processors), fair.NewTurns(nil, processors)

	third := cmp.Or(o.Memory, DefaultMemory) / 3
	s.requests = divide(third, "large requests", linkcheck.LimitMemory)
	s.responses = divide(2*third, "large responses", linkcheck.LimitMemory)
	s.arriving = divide(maxArriving, "requests that wait for memory", linkcheck.LimitMemory)

	// Lists can last long, so they get only half of the memory for requests.
	s.lists = divide(max(1, third/2/ListBytes), "streamed lists", linkcheck.LimitMemory)

	// Kubernetes has a watch on each connection, and other clients renew their leases too.
	parked := int64(leastParked)
	if o.Connections != nil {
		parked = max(parked, 2*o.Connections.shares.Size())
	}
	s.parked = divide(parked, "etcd streams and waiting locks", linkcheck.LimitStreams)

	s.calls = divide(maxCalls, "requests in progress", linkcheck.LimitRequests)
	s.clients.busy = divide(maxClients, "pairs of a certificate or token and a keyspace", linkcheck.LimitRequests)
	s.watches = divide(maxWatches, "watches", linkcheck.LimitWatches)
	s.orderedWatches = divide(maxOrderedWatches, "watches of whole transactions", linkcheck.LimitWatches)
}

// Connections returns Options.Connections.
func (s *Service) Connections() *Connections { return s.connections }

// Timeout returns how long the gateway works on a request.
func (s *Service) Timeout() time.Duration { return s.timeout }

// Catalog returns the gateway's copy of the catalog.
func (s *Service) Catalog() *Catalog { return s.catalog }

// EndWatches ends all present and future watches, for which a shutdown would wait in vain.
func (s *Service) EndWatches() { s.endWatches() }

// Close closes the connections to the stores. Calls in progress fail.
func (s *Service) Close() {
	s.endWatches()
	s.clients.close()
}
