package etcdstore

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/internal/rpc/peerlink"
	"github.com/flotillakv/flotilla/internal/workers"
)

// idleWorkers is the number of goroutines that a link keeps, so that a call need not grow a new stack.
const idleWorkers = 256

var errBadSubscription = errors.New("the gateway has too many subscriptions, or has repeated the number of one")

// incomingLink comes from a gateway that has subscribed to this store's sequencers.
type incomingLink struct {
	*peerlink.Link
	sequencers  *Sequencers
	calls       *workers.Pool
	subscribers map[uint64]*remoteSubscriber // belongs to the goroutine that reads the link
	probe       linkProbe

	mu      sync.Mutex
	running map[uint64]context.CancelFunc // by the ids of the calls
}

// remoteSubscriber is a subscriber at the other end of a link.
type remoteSubscriber struct {
	subscription uint64
	link         *incomingLink
	store        *Store
}

func (l *incomingLink) serve(conn io.ReadWriteCloser) error {
	l.calls, l.running = workers.NewPool(idleWorkers), make(map[uint64]context.CancelFunc)
	defer l.calls.Close()

	err := l.Run(conn, maxRequestMessage, l.handle)
	for _, sub := range l.subscribers {
		sub.store.removeSubscriber(sub)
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
	case m.GetQuestion() != 0 && sub != nil:
		sub.store.answer(sub, m.GetQuestion())
	case m.GetLifeTimeMillis() != 0 && sub != nil:
		sub.store.noteLifeTime(time.Duration(m.GetLifeTimeMillis()) * time.Millisecond)
	case m.GetUnsubscribe() != nil && sub != nil:
		sub.store.removeSubscriber(sub)
		delete(l.subscribers, m.Subscription)
	}
	return nil
}

func (l *incomingLink) subscribe(id uint64, request *sequencerpb.Subscribe) (err error) {
	if l.subscribers[id] != nil || len(l.subscribers) >= maxSubscriptions {
		return errBadSubscription
	}

	sub := &remoteSubscriber{subscription: id, link: l}
	if sub.store, err = l.sequencers.subscribe(request, sub); err != nil {
		sub.end(err)
		return nil
	}

	l.subscribers[id] = sub
	accepted := &sequencerpb.Accepted{AvailableMillis: sub.store.expiry.availableFor().Milliseconds()}
	l.Send(&sequencerpb.Response{Subscription: id, Kind: &sequencerpb.Response_Accepted{Accepted: accepted}})
	return nil
}

// push leaves out the contents of an entry that would hold up the link.
func (sub *remoteSubscriber) push(e *entry) {
	m := &sequencerpb.Entry{Revision: e.from.revision, Index: e.from.index, Previous: uint64(e.previous)}
	if e.size <= maxPushBytes && !sub.link.Congested() {
		if e.encoded == nil {
			e.encoded = e.encode()
		}
		m.Encoded = e.encoded
	}
	sub.link.Send(&sequencerpb.Response{Subscription: sub.subscription, Kind: &sequencerpb.Response_Entry{Entry: m}})
}

func (sub *remoteSubscriber) end(why error) {
	ended := &sequencerpb.Response_Ended{Ended: &sequencerpb.End{Reason: strings.ToValidUTF8(why.Error(), "")}}
	sub.link.Send(&sequencerpb.Response{Subscription: sub.subscription, Kind: ended})
}

func (l *incomingLink) startCall(sub *remoteSubscriber, call *sequencerpb.Call) {
	response := func(result *sequencerpb.Result) *sequencerpb.Response {
		result.Id = call.Id
		return &sequencerpb.Response{Kind: &sequencerpb.Response_Result{Result: result}}
	}
	if sub == nil {
		l.Send(response(&sequencerpb.Result{Outcome: sequencerpb.Outcome_MOVED}))
		return
	}

	// Renewals have a limit of their own, so that a flood of writes cannot end leases.
	var memory *admission
	if call.Method != sequencerpb.Method_RENEW || len(call.Request) > unheldBytes || l.calls.Busy() >= maxWaitingWrites {
		if memory = l.sequencers.memory.admit(sub.store, len(call.Request)); memory == nil {
			l.Send(response(&sequencerpb.Result{Outcome: sequencerpb.Outcome_DECLINED}))
			return
		}
	}

	ctx := l.beginCall(call)
	l.calls.Run(func() {
		defer memory.end()
		defer l.endCall(call.Id)

		m := response(sub.store.serveForwarded(ctx, call, memory))
		if call.Method == sequencerpb.Method_RENEW {
			l.Send(m)
		} else {
			_ = l.SendWhenReady(l.Context(), m) // or the link has ended
		}
	})
}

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
