package feedrpc

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/feed"
	"github.com/flotillakv/flotilla/kv/internal/gate"
	"github.com/flotillakv/flotilla/proto/feedpb"
	"github.com/flotillakv/flotilla/proto/kind"
)

// maxStreams is the number of streams that a store serves at one time.
const maxStreams = 4096

// Options configure a Service. All are required.
type Options struct {
	ClusterID uint64
	Feed      feed.Options // the service sets HasCapacity, and shares Metrics
	Gate      *gate.Gate

	// Kind returns the cluster's kind as far as the store knows it, and does not decide it.
	Kind func() (kind.Kind, error)

	UnsentBytes int // of all responses that clients have not read
	Logger      *slog.Logger
}

// Service is the service of feed.proto on one store.
type Service struct {
	feedpb.UnimplementedFeedServer

	o       Options
	feed    *feed.Feed
	streams streamLimiter
	outbox  outbox

	running context.Context
	stop    context.CancelFunc

	ended        *prometheus.CounterVec
	disconnected prometheus.Counter
}

// New returns a Service, and registers its metrics.
func New(o Options) *Service {
	s := &Service{o: o, streams: streamLimiter{limit: maxStreams, byUser: map[string]int{}}, outbox: outbox{limit: o.UnsentBytes}}
	s.running, s.stop = context.WithCancel(context.Background())
	o.Feed.HasCapacity = func(scan bool) bool { return s.outbox.reclaim(scan, time.Now()) }
	s.feed = feed.New(o.Feed)
	s.ended = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "flotilla_feed_ended_total", Help: "Streams of the change feed that have ended or were rejected, by gRPC status code.",
	}, []string{"code"})
	s.disconnected = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "flotilla_feed_disconnected_total", Help: "Watchers whose connection was closed, because they did not read while memory was short.",
	})
	o.Feed.Metrics.MustRegister(s.ended, s.disconnected)
	return s
}

// Register adds the service to a server, which must use package codec and a [Listener].
func (s *Service) Register(g grpc.ServiceRegistrar) {
	feedpb.RegisterFeedServer(g, s)
}

// Close ends all streams, and rejects new ones. When it returns, none uses the backend.
func (s *Service) Close() {
	s.stop()
	s.streams.close()
}

// UnsentBytes returns how much of Options.UnsentBytes is in use.
func (s *Service) UnsentBytes() int64 { return int64(s.outbox.size()) }

// Watch implements feedpb.FeedServer.
func (s *Service) Watch(rpc feedpb.Feed_WatchServer) error {
	who := s.o.Gate.Caller(rpc.Context())
	err := s.streams.acquire(who.User)
	if err == nil {
		defer s.streams.release(who.User)
		err = statusOf((&stream{Service: s, rpc: rpc, who: who, encoder: newEncoder()}).serve())
	}
	s.ended.WithLabelValues(status.Code(err).String()).Inc()
	return err
}
