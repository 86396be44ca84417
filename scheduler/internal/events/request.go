package events

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

var byScheduler = admin.Caller{Cause: "scheduler"}

// Request is a call that may change something, while it is served.
type Request struct {
	caller admin.Caller
	log    func() *Log

	mu        sync.Mutex
	described bool     // the request needs no event of the kind "request"
	entries   []*entry // of Record
}

type requestKey struct{}

// Begin returns a context whose events name caller. log returns nil while the member does not lead.
func Begin(ctx context.Context, caller admin.Caller, log func() *Log) (context.Context, *Request) {
	r := &Request{caller: caller, log: log}
	return context.WithValue(ctx, requestKey{}, r), r
}

func requestOf(ctx context.Context) *Request {
	r, _ := ctx.Value(requestKey{}).(*Request)
	return r
}

// CallerOf returns the caller of the request in ctx, if there is one.
func CallerOf(ctx context.Context) (admin.Caller, bool) {
	return callerOf(ctx), requestOf(ctx) != nil
}

func callerOf(ctx context.Context) admin.Caller {
	if r := requestOf(ctx); r != nil {
		return r.caller
	}
	return byScheduler
}

// Record stores an event for the request in ctx, as [Log.Record] does. Without a request it does
// nothing.
func Record(ctx context.Context, kind, format string, args ...any) {
	if r := requestOf(ctx); r != nil {
		r.record(ctx, kind, fmt.Sprintf(format, args...))
	}
}

func (r *Request) record(ctx context.Context, kind, text string) {
	if l := r.log(); l != nil {
		l.Record(ctx, kind, text)
	} else {
		r.await(new(entry)) // the term has ended, so it is never stored
	}
}

// Skip says that the request in ctx needs no further event, for example because it changes nothing.
func Skip(ctx context.Context) {
	if r := requestOf(ctx); r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.described = true
	}
}

func (r *Request) await(e *entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.described, r.entries = true, append(r.entries, e)
}

// Finish ends a request that has succeeded, and reports whether its events are stored. A request
// without any gets a general one, so that a new route cannot escape the log by accident. ctx must be
// the one from Begin.
func (r *Request) Finish(ctx context.Context) bool {
	r.mu.Lock()
	described := r.described
	r.mu.Unlock()
	if !described {
		r.record(ctx, "request", r.caller.Request)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return !slices.ContainsFunc(r.entries, func(e *entry) bool { return !e.stored.Load() })
}
