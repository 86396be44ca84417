package etcdstore

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/etcd/sequencerpb"
	"github.com/flotillakv/flotilla/internal/rpc/peerlink"
	"github.com/flotillakv/flotilla/internal/workers"
)

// idleWorkers is the number of goroutines that a link keeps, so that a call need not grow a new stack.
const idleWorkers = 256

var errBadSubscription = errors.New("the other gateway has too many subscriptions, or an invalid one")

// incomingLink comes from a gateway that has subscribed to Stores of this one.
type incomingLink struct {
	*peerlink.Link
	peers       *Peers
	calls       *workers.Pool
	subscribers map[uint64]*subscriber // belongs to the goroutine that reads the link
	probe       linkProbe

	mu      sync.Mutex
	running map[uint64]context.CancelFunc // by the ids of the calls
}

// subscriber is the sequencer's end of a subscription.
type subscriber struct {
	member
	subscription uint64
	link         *incomingLink
	store        *Store
	unfitUntil   time.Time
	writes       atomic.Int64 // since the last decision about the placement
}

func (l *incomingLink) serve(conn io.ReadWriteCloser) error {
	l.calls, l.running = workers.NewPool(idleWorkers), make(map[uint64]context.CancelFunc)
	defer l.calls.Close()

	err := l.Run(conn, maxRequestMessage, l.handle)
	for _, sub := range l.subscribers {
		sub.store.removeSubscriber(sub)

		// If the other gateway is still alive, it now takes over.
		time.AfterFunc(routeWait, sub.store.roundDue.raise)
		time.AfterFunc(takeoverAllowance, sub.store.roundDue.raise)
	}
	return err
}

func (l *incomingLink) handle(message []byte) error {
	var m sequencerpb.Request
	if err := proto.Unmarshal(message, &m); err != nil {
		return err
	}

	switch sub := l.subscribers[m.Subscription]; {
	case m.GetCall() != nil:
		l.startCall(sub, m.GetCall())
	case m.GetCancel() != 0:
		l.endCall(m.GetCancel())
	case m.GetEcho() != nil:
		l.probe.noteEcho()
	case m.GetSubscribe() != nil:
		return l.subscribe(m.Subscription, m.GetSubscribe())
	case m.GetWritten() != nil && sub != nil:
		sub.store.roundDue.raise()
	case m.GetUnsubscribe() != nil && sub != nil:
		sub.store.removeSubscriber(sub)
		delete(l.subscribers, m.Subscription)
	}
	return nil
}

// subscribe also accepts a subscription to a Store that is not the sequencer. That Store may not
// have read the entry yet that names it.
func (l *incomingLink) subscribe(id uint64, request *sequencerpb.Subscribe) error {
	if l.subscribers[id] != nil || len(l.subscribers) >= maxSubscriptions || len(request.Addr) > maxAddr {
		return errBadSubscription
	}

	sub := &subscriber{
		member: member{request.Id, request.Addr}, subscription: id, link: l, store: l.peers.store(request.Sequencer),
	}
	if request.Unfit {
		sub.unfitUntil = time.Now().Add(settledTerm)
	}
	if sub.store == nil || !sub.store.addSubscriber(sub) {
		sub.sendEnd()
		return nil
	}

	l.subscribers[id] = sub
	accepted := &sequencerpb.Accepted{AvailableMillis: sub.store.expiry.availableFor().Milliseconds()}
	l.Send(&sequencerpb.Response{Subscription: id, Kind: &sequencerpb.Response_Accepted{Accepted: accepted}})
	sub.store.roundDue.raise()
	return nil
}

func (sub *subscriber) sendEnd() {
	sub.link.Send(&sequencerpb.Response{Subscription: sub.subscription, Kind: &sequencerpb.Response_Ended{}})
}

func (l *incomingLink) startCall(sub *subscriber, call *sequencerpb.Call) {
	response := func(result *sequencerpb.Result) *sequencerpb.Response {
		result.Id = call.Id
		return &sequencerpb.Response{Kind: &sequencerpb.Response_Result{Result: result}}
	}
	if sub == nil {
		l.Send(response(&sequencerpb.Result{Outcome: sequencerpb.Outcome_MOVED}))
		return
	}

	admission := l.admit(sub.store, call)
	if admission == nil {
		l.Send(response(&sequencerpb.Result{Outcome: sequencerpb.Outcome_DECLINED}))
		return
	}

	if !isRepeatable(call.Method) {
		sub.writes.Add(1)
	}

	ctx := l.beginCall(call)
	l.calls.Run(func() {
		defer admission.End()
		defer l.endCall(call.Id)

		m := response(sub.store.serveForwarded(ctx, call, admission))
		if call.Method == sequencerpb.Method_RENEW {
			l.Send(m)
		} else {
			_ = l.SendWhenReady(l.Context(), m) // or the link has ended
		}
	})
}

// admit gives renewals a limit of their own, so that a flood of writes cannot end leases.
func (l *incomingLink) admit(s *Store, call *sequencerpb.Call) Admission {
	if call.Method == sequencerpb.Method_RENEW && len(call.Request) <= unheldBytes && l.calls.Busy() < maxWaitingWrites {
		return noMemory{}
	}
	return l.peers.o.Admit(s.keyspace, len(call.Request))
}

// noMemory admits a call that holds none.
type noMemory struct{}

func (noMemory) TryHold(int) bool { return false }
func (noMemory) End()             {}

func (l *incomingLink) beginCall(call *sequencerpb.Call) (ctx context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()

	ctx, l.running[call.Id] = context.WithTimeout(l.Context(), time.Duration(call.TimeoutMillis)*time.Millisecond)
	return ctx
}

func (l *incomingLink) endCall(id uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if cancel := l.running[id]; cancel != nil {
		cancel()
		delete(l.running, id)
	}
}
