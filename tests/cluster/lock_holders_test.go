//go:build unix

package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/lock"
	pb "github.com/flotillakv/flotilla/proto/gatewaypb"
)

const (
	holderTTL     = time.Second
	writesPerTerm = 4 // in every other term, the holder pauses during one of them
)

// pause returns when the lock no longer has a holder's value.
func (l *lockLoad) pause(ctx context.Context, protocol, name, value string) {
	for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
		current, _, err := l.kv.Txn().Get(ctx, []byte(name))
		if err == nil && string(current) != value {
			l.count(protocol + ": former holders")
			return
		}
	}
}

// record notes the known outcome of a guarded write.
func (l *lockLoad) record(protocol string, w guardedWrite, committed bool) {
	l.writes.Store(w, committed)
	if committed {
		l.count(protocol + ": committed")
	} else {
		l.count(protocol + ": rejected")
	}
}

// httpHolder follows the recipe, but never looks at its clock.
type httpHolder struct {
	*lockLoad
	name  string
	terms int
}

func (h *httpHolder) holdOnce(ctx context.Context) {
	value := fmt.Sprint("http-", h.ids.Add(1))
	put := putFor(h.name, value, holderTTL)
	acquired, err := h.txn(isAbsent(h.name), put)
	if err != nil || !acquired.Succeeded {
		return
	}
	h.tokens.Store(value, acquired.CommitTs)
	h.terms++

	held := &pb.Condition{Key: []byte(h.name), Test: &pb.Condition_Value{Value: []byte(value)}}
	for i := range writesPerTerm {
		if i == writesPerTerm-1 && h.terms%2 == 1 {
			h.pause(ctx, "HTTP", h.name, value)
		}

		w := guardedWrite{h.name, value, i}
		response, err := h.txn(held, putFor(string(guardedKey(h.name)), w.String(), 0))
		if !mayTakeEffect(err) {
			h.record("HTTP", w, response.GetSucceeded())
		}
		_, _ = h.txn(held, put) // the history shows what the renewal has done
	}
	_, _ = h.txn(held, &pb.Operation{Op: pb.Operation_DELETE, Key: []byte(h.name)}) // or it expires
}

// goHolder uses package lock. It pauses by stopping all requests of its client, just before one
// that checks the lock or commits. After a SIGSTOP at a random moment, the package would nearly
// always notice the loss by its clock, and the stores would have nothing to reject.
type goHolder struct {
	*lockLoad
	own   *client.Client
	name  string
	terms int

	sending    sync.Mutex
	beforeSend func(*tikvpb.BatchCommandsRequest_Request)
}

func newGoHolder(l *lockLoad, i int) *goHolder {
	h := &goHolder{lockLoad: l, name: lockName(i), terms: 2 * i}
	intercept := func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string,
		open grpc.Streamer, options ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		stream, err := open(ctx, d, conn, method, options...)
		return pausingStream{stream, h}, err
	}
	h.own = l.dial(client.Options{DialOptions: []grpc.DialOption{grpc.WithChainStreamInterceptor(intercept)}})
	return h
}

func (h *goHolder) holdOnce(ctx context.Context) {
	l, err := lock.Acquire(ctx, h.own, h.name, lock.Options{TTL: holderTTL})
	if err != nil {
		if ctx.Err() == nil {
			h.t.Errorf("acquire %s: %v", h.name, err)
		}
		return
	}
	defer func() { _ = l.Release() }() // it may be lost
	h.tokens.Store(l.Value(), l.Token())
	h.terms++

	// On a slow machine, the lock is usually lost before the later writes.
	pausesIn := h.terms / 4 % writesPerTerm
	for i := range writesPerTerm {
		if i == pausesIn && h.terms%2 == 1 {
			h.setBeforeSend(h.pauser(ctx, l, h.terms%4 == 1))
		}

		w := guardedWrite{h.name, l.Value(), i}
		err := l.Update(h.t.Context(), func(tx *client.Tx) error {
			return tx.Put(guardedKey(h.name), []byte(w.String()))
		})
		h.setBeforeSend(nil)
		if !client.IsOutcomeUnknown(err) {
			h.record("Go", w, err == nil)
		}
		if errors.Is(err, lock.ErrLost) {
			return
		}
	}
}

// pauser pauses once: before a prewrite, or with early, before the lock's key is locked.
func (h *goHolder) pauser(ctx context.Context, l *lock.Lock, early bool) func(*tikvpb.BatchCommandsRequest_Request) {
	pause := sync.OnceFunc(func() { h.pause(ctx, "Go", h.name, l.Value()) })
	return func(r *tikvpb.BatchCommandsRequest_Request) {
		locked := r.GetPessimisticLock().GetMutations()
		if r.GetPrewrite() != nil || early && len(locked) > 0 && string(locked[0].Key) == h.name {
			pause()
		}
	}
}

func (h *goHolder) setBeforeSend(f func(*tikvpb.BatchCommandsRequest_Request)) {
	h.sending.Lock()
	defer h.sending.Unlock()
	h.beforeSend = f
}

type pausingStream struct {
	grpc.ClientStream
	holder *goHolder
}

func (s pausingStream) SendMsg(m any) error {
	s.holder.sending.Lock()
	if frame, ok := m.(*tikvpb.BatchCommandsRequest); ok && s.holder.beforeSend != nil {
		for _, r := range frame.Requests {
			s.holder.beforeSend(r)
		}
	}
	s.holder.sending.Unlock()

	return s.ClientStream.SendMsg(m)
}
