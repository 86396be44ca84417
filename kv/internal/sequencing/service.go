package sequencing

import (
	"errors"
	"io"
	"log/slog"

	"github.com/pingcap/kvproto/pkg/metapb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/raftstore/region"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
)

// Replicas is what this package needs of package raftstore.
type Replicas interface {
	RegionFor(key []byte) *metapb.Region
	Progress(id uint64) (_ region.Progress, found bool)
	LeasedIn(ref region.Ref, term uint64) bool
}

// Options configure a Service. All are required.
type Options struct {
	ClusterID uint64
	Catalog   func() *keyspace.Index // returns nil while the store has none
	Replicas  Replicas
	Backend   backend.Backend
	Txn       *txn.KV

	Scheduler   *scheduler.Client
	DialOptions []grpc.DialOption // for the stores, with the store's own credentials
	TLS         *security.TLS

	RequestBytes, CacheBytes, TailBytes int
	Logger                              *slog.Logger
}

// Service is the service of sequencer.proto on one store. It is also a prometheus.Collector.
type Service struct {
	sequencerpb.UnimplementedSequencerServer
	*etcdstore.Sequencers
	o Options
}

var (
	errNoCatalog = errors.New("the store has no catalog yet")
	errNotEtcd   = errors.New("the store knows no enabled etcd keyspace with this id")
	errNotLeader = errors.New("the store does not lead the keyspace's journal")

	errNoGateway = status.Error(codes.PermissionDenied, "only a gateway may subscribe to an etcd keyspace")
)

// New returns a Service that the caller must close.
func New(o Options) *Service {
	s := &Service{o: o}
	s.Sequencers = etcdstore.NewSequencers(etcdstore.SequencerOptions{
		ClusterID: o.ClusterID, Open: s.open, RequestBytes: o.RequestBytes, CacheBytes: o.CacheBytes, TailBytes: o.TailBytes,
	})
	return s
}

// Link implements sequencerpb.SequencerServer. A gateway may name any caller to a store, so its link
// gives it no further rights. Without TLS, nobody needs a permission.
func (s *Service) Link(stream sequencerpb.Sequencer_LinkServer) error {
	ctx := stream.Context()
	if s.o.TLS.Enabled() && !caller.Sender(ctx).IsGateway(s.o.TLS) {
		return errNoGateway
	}
	return sequencerpb.Serve(stream, func(conn io.ReadWriteCloser) { s.Serve(ctx, conn) })
}

// served returns an etcd keyspace that a catalog lets the store serve.
func served(x *keyspace.Index, id uint32) (*keyspace.Keyspace, error) {
	if x == nil {
		return nil, errNoCatalog
	}
	if err := x.CheckServing(); err != nil {
		return nil, err
	}

	k := x.WithID(id)
	if k == nil || !k.Etcd() || k.State != keyspace.Enabled {
		return nil, errNotEtcd
	}
	return k, nil
}

func (s *Service) open(id uint32) (o etcdstore.Options, _ error) {
	k, err := served(s.o.Catalog(), id)
	if err != nil {
		return o, err
	}
	r := newReplica(&s.o, k)
	if !r.Leads() {
		return o, errNotLeader
	}

	// Deletions, renewals and compactions need puts, also in a full keyspace, which could otherwise
	// never shrink. So the client has the exemption of AllKeyspaces.
	log := s.o.Logger.With("keyspace", k.Name)
	kv := client.New(client.Scheduler(s.o.Scheduler), client.Options{
		ClusterID: s.o.ClusterID, Keyspace: k.Name, AllKeyspaces: true, NoWatch: true, DialOptions: s.o.DialOptions, Logger: log,
	})
	return etcdstore.Options{
		Keyspace: k.Name, Client: kv, Scheduler: s.o.Scheduler, Replica: r, MayCompress: s.mayCompress, Logger: log,
	}, nil
}

func (s *Service) mayCompress() bool {
	x := s.o.Catalog()
	return x != nil && x.CompressedEtcd
}
