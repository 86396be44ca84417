package core

import (
	"cmp"
	"context"
	"time"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// Options configures a Service.
type Options struct {
	Scheduler *scheduler.Client // stays open until the service is closed
	Client    client.Options    // for the stores, including the credentials
	Memory    int64             // half for requests, and half for responses; the default is 256 MiB
	Timeout   time.Duration     // of one call other than a watch; the default is 20 seconds
}

// Service serves the calls of all transports. It is safe for concurrent use.
type Service struct {
	clusterID func() uint64 // 0 until a scheduler has responded, which Call.open ensures
	timeout   time.Duration
	cluster   *cluster
	catalog   *Catalog
	clients   *clients

	calls, forwarded, parked, watches, orderedWatches *places
	requests, responses                               *memory

	watching   context.Context
	endWatches context.CancelFunc
}

// New returns a service. It connects to the stores on first use.
func New(o Options) *Service {
	half := cmp.Or(o.Memory, 256<<20) / 2
	s := &Service{
		clusterID:      o.Scheduler.ClusterID,
		timeout:        cmp.Or(o.Timeout, 20*time.Second),
		cluster:        &cluster{scheduler: o.Scheduler},
		catalog:        NewCatalog(o.Scheduler.Catalog),
		calls:          newPlaces(maxCalls, "requests in progress"),
		forwarded:      newPlaces(maxCalls, "requests of other gateways"),
		parked:         newPlaces(maxParked, "etcd streams and waiting locks"),
		watches:        newPlaces(maxWatches, "watches"),
		orderedWatches: newPlaces(maxOrderedWatches, "watches of whole transactions"),
		requests:       newMemory(half, "requests"),
		responses:      newMemory(half, "responses"),
	}
	o.Client.AtomicWrites = true
	o.Client.Budget = s.timeout * 3 / 4 // a write that the deadline interrupts has an unknown outcome
	s.clients = &clients{
		locator: client.Scheduler(o.Scheduler), options: o.Client, limit: maxClients,
		opened: make(chan struct{}, 1), open: map[clientKey]*pooled{}, noted: map[caller.Identity]uint64{},
	}
	s.watching, s.endWatches = context.WithCancel(context.Background())
	return s
}

// Timeout returns how long the gateway works on a request.
func (s *Service) Timeout() time.Duration { return s.timeout }

// Catalog returns the gateway's copy of the catalog.
func (s *Service) Catalog() *Catalog { return s.catalog }

// CheckCertificate rejects a revoked certificate. Begin does so too, so it is for the routes that
// begin no call.
func (s *Service) CheckCertificate(who caller.Identity) error { return s.catalog.checkCertificate(who) }

// EndWatches ends all present and future watches, for which a shutdown would wait in vain.
func (s *Service) EndWatches() { s.endWatches() }

// Close closes the connections to the stores. Calls in progress fail.
func (s *Service) Close() {
	s.endWatches()
	s.clients.close()
}
