package etcdstore

import (
	"errors"
	"io"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/rpc/peerlink"
	"github.com/flotillakv/flotilla/internal/sequencerpb"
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
	l.calls = workers.NewPool(idleWorkers)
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

	admission := l.peers.o.Admit(len(call.Request))
	if admission == nil {
		l.Send(response(&sequencerpb.Result{Outcome: sequencerpb.Outcome_DECLINED}))
		return
	}

	if !isRepeatable(call.Method) {
		sub.writes.Add(1)
	}
	l.calls.Run(func() {
		defer admission.End()
		result := sub.store.serveForwarded(l.Context(), call, admission)
		_ = l.SendWhenReady(l.Context(), response(result)) // or the link has ended
	})
}
