package etcdstore

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/internal/rpc/peerlink"
)

// outgoingLink leads to a store that sequences some of the gateway's keyspaces. It closes itself when
// it has neither subscriptions nor calls.
type outgoingLink struct {
	*peerlink.Link

	mu            sync.Mutex
	lastID        uint64
	subscriptions map[uint64]*subscription
	calls         map[uint64]pendingCall
}

type pendingCall struct {
	via    *subscription
	method sequencerpb.Method
	result chan *sequencerpb.Result
}

// subscription connects a Store with its sequencer.
type subscription struct {
	id       uint64
	store    *Store
	link     *outgoingLink
	accepted signal
	lifeTime atomic.Int64 // as last sent, in milliseconds

	questions questions

	ctx context.Context
	end context.CancelCauseFunc
}

// subscribe does not wait for the connection. The caller must close the result.
func (p *Links) subscribe(s *Store, addr string, request *sequencerpb.Subscribe) *subscription {
	p.mu.Lock()
	defer p.mu.Unlock()

	if l := p.outgoing[addr]; l != nil {
		if sub := l.subscribe(s, request); sub != nil {
			return sub
		}
	}

	l := &outgoingLink{
		Link:          peerlink.New(context.Background()),
		subscriptions: make(map[uint64]*subscription), calls: make(map[uint64]pendingCall),
	}
	p.outgoing[addr] = l
	sub := l.subscribe(s, request)
	go p.runOutgoing(l, addr)
	return sub
}

func (p *Links) runOutgoing(l *outgoingLink, addr string) {
	// Closing a broken connection can take seconds, and the calls must not wait for that.
	context.AfterFunc(l.Context(), func() { l.abandon(func(pendingCall) bool { return true }) })

	ctx, cancel := context.WithTimeout(l.Context(), peerlink.Timeout)
	conn, err := p.o.Dial(ctx, addr)
	cancel()
	if err == nil {
		err = l.Run(conn, maxResponseMessage, l.handle)
	}
	l.Close(err)

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.outgoing[addr] == l {
		delete(p.outgoing, addr)
	}
}

// subscribe returns nil if the link has ended.
func (l *outgoingLink) subscribe(s *Store, request *sequencerpb.Subscribe) *subscription {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Context().Err() != nil {
		return nil
	}

	l.lastID++
	sub := &subscription{id: l.lastID, store: s, link: l, accepted: make(signal, 1)}
	sub.ctx, sub.end = context.WithCancelCause(l.Context())
	sub.lifeTime.Store(request.LifeTimeMillis)
	l.subscriptions[sub.id] = sub
	l.Send(&sequencerpb.Request{Subscription: sub.id, Kind: &sequencerpb.Request_Subscribe{Subscribe: request}})
	return sub
}

func (l *outgoingLink) handle(message []byte) error {
	var m sequencerpb.Response
	if err := proto.Unmarshal(message, &m); err != nil {
		return err
	}
	if result := m.GetResult(); result != nil {
		l.finish(result.Id, result)
		return nil
	}

	l.mu.Lock()
	sub := l.subscriptions[m.Subscription]
	l.mu.Unlock()

	switch {
	case m.GetProbe() != nil:
		l.Send(&sequencerpb.Request{Kind: &sequencerpb.Request_Echo{}})
	case sub == nil:
	case m.GetEntry() != nil:
		sub.store.receiveEntry(m.GetEntry())
	case m.GetAnswer() != nil:
		sub.receiveAnswer(m.GetAnswer())
	case m.GetAccepted() != nil:
		sub.store.expiry.adoptAvailability(time.Duration(m.GetAccepted().AvailableMillis) * time.Millisecond)
		sub.accepted.raise()
	case m.GetEnded() != nil:
		sub.end(errors.New(m.GetEnded().Reason))
	}
	return nil
}

func (l *outgoingLink) finish(id uint64, result *sequencerpb.Result) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if c, found := l.calls[id]; found {
		c.result <- result
		delete(l.calls, id)
		l.closeIfUnused()
	}
}

// abandon ends some calls with an unknown outcome.
func (l *outgoingLink) abandon(selected func(pendingCall) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for id, c := range l.calls {
		if selected(c) {
			c.result <- &sequencerpb.Result{Outcome: sequencerpb.Outcome_UNKNOWN}
			delete(l.calls, id)
		}
	}
	l.closeIfUnused()
}

func (l *outgoingLink) closeIfUnused() {
	if len(l.subscriptions)+len(l.calls) == 0 {
		l.Close(nil)
	}
}

// call sends a call and waits for its result. It returns errMoved if it has sent nothing.
func (sub *subscription) call(ctx context.Context, call *sequencerpb.Call) (*sequencerpb.Result, error) {
	l, pending := sub.link, pendingCall{sub, call.Method, make(chan *sequencerpb.Result, 1)}
	l.mu.Lock()
	if sub.ctx.Err() != nil {
		l.mu.Unlock()
		return nil, errMoved
	}
	l.lastID++
	call.Id = l.lastID
	l.calls[call.Id] = pending
	l.mu.Unlock()

	request := &sequencerpb.Request{Subscription: sub.id, Kind: &sequencerpb.Request_Call{Call: call}}
	if call.Method == sequencerpb.Method_RENEW { // it must not compete with large writes for room
		l.Send(request)
	} else if l.SendWhenReady(ctx, request) != nil {
		l.finish(call.Id, nil)
		return nil, errMoved
	}

	select {
	case result := <-pending.result:
		return result, nil
	case <-ctx.Done():
		// A write that still waits for its rows would take effect after the client's next ones.
		if !isRepeatable(call.Method) {
			l.Send(&sequencerpb.Request{Kind: &sequencerpb.Request_Cancel{Cancel: call.Id}})
		}
		l.finish(call.Id, nil)
		return nil, ctx.Err()
	}
}

// close ends the subscription. Writes keep waiting for their results, because they cannot be repeated.
func (sub *subscription) close() {
	l := sub.link
	sub.end(nil)
	sub.questions.giveUp()
	l.Send(&sequencerpb.Request{Subscription: sub.id, Kind: &sequencerpb.Request_Unsubscribe{}})

	l.mu.Lock()
	delete(l.subscriptions, sub.id)
	l.mu.Unlock()
	l.abandon(func(c pendingCall) bool { return c.via == sub && isRepeatable(c.method) })
}

func (sub *subscription) abandonWrites() {
	sub.link.abandon(func(c pendingCall) bool { return c.via == sub })
}
