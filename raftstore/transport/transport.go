package transport

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
)

// Options configure a Transport. Zero limits get their defaults.
type Options struct {
	StoreID, ClusterID uint64

	// Incarnation grows with each start of this store, for instance the time of
	// the start in nanoseconds.
	Incarnation uint64

	// Resolve finds the address of a store. It is called for every connection.
	Resolve func(ctx context.Context, store uint64) (addr string, err error)

	// Unreachable is called when messages to a store were lost. It must not block.
	Unreachable func(store uint64)

	// OnLost, if set, is called when another store says that a recovery has declared this one lost.
	OnLost func()

	// DialOptions hold at least the transport credentials.
	DialOptions []grpc.DialOption

	Logger  *slog.Logger
	Metrics prometheus.Registerer

	QueueBytes     int64         // waiting for one store
	FrameBytes     int           // gathered into one frame; a larger message goes alone
	FrameMessages  int           // gathered into one frame
	ResolveTimeout time.Duration // for looking an address up
	ConnectTimeout time.Duration // for dialling and opening
	BackoffMin     time.Duration // before the first retry
	BackoffMax     time.Duration
}

func (o *Options) fill() {
	if o.StoreID == 0 || o.Resolve == nil {
		panic("transport: a store id and Resolve are required")
	}
	if o.Unreachable == nil {
		o.Unreachable = func(uint64) {}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	setDefault(&o.QueueBytes, 64<<20)
	setDefault(&o.FrameBytes, 1<<20)
	setDefault(&o.FrameMessages, 1024)
	setDefault(&o.ResolveTimeout, time.Second)
	setDefault(&o.ConnectTimeout, 3*time.Second)
	setDefault(&o.BackoffMin, 10*time.Millisecond)
	setDefault(&o.BackoffMax, time.Second)
}

func setDefault[T int | int64 | time.Duration](field *T, value T) {
	if *field <= 0 {
		*field = value
	}
}

// Transport sends to all other stores. Its methods may be called from any
// goroutine.
type Transport struct {
	o       Options
	metrics *senderMetrics
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu    sync.RWMutex
	links map[uint64]*link
}

// New makes a transport. It connects to a store when there is something to send.
func New(o Options) *Transport {
	o.fill()
	t := &Transport{o: o, metrics: newSenderMetrics(o.Metrics), links: make(map[uint64]*link)}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Send queues m for the store of its ToPeer and never blocks. m belongs to the
// transport from here on.
func (t *Transport) Send(m *raft_serverpb.RaftMessage) {
	to := m.GetToPeer().GetStoreId()
	if to == 0 || to == t.o.StoreID {
		t.metrics.dropped.Inc()
		t.o.Logger.Error("raft message is not for another store", "region", m.GetRegionId(), "store", to)
		return
	}
	if l := t.link(to); l != nil {
		l.push(m)
	}
}

// Flush lets the links send the messages queued since the last call.
func (t *Transport) Flush() {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, l := range t.links {
		l.flush()
	}
}

// SendsTo reports whether a stream to a store is open.
func (t *Transport) SendsTo(store uint64) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	l := t.links[store]
	return l != nil && l.connected.Load()
}

// Close ends all links and drops queued messages.
func (t *Transport) Close() error {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	t.running.Wait()
	return nil
}

// link finds or makes the link to a store; nil after Close.
func (t *Transport) link(store uint64) *link {
	t.mu.RLock()
	l := t.links[store]
	t.mu.RUnlock()
	if l != nil {
		return l
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if l = t.links[store]; l != nil || t.ctx.Err() != nil {
		return l
	}
	l = &link{transport: t, store: store, wake: make(chan struct{}, 1)}
	t.links[store] = l
	t.running.Go(l.run)
	return l
}
