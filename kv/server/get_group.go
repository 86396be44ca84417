package server

import (
	"context"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/internal/workers"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/kv/internal/txnwire"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/traffic"
)

// getGroup is gets of one region, raw or transactional ones. They share a view.
type getGroup struct {
	stream *stream
	in     *admitted
	trace  *phase.Trace
	singles

	query  *closedtime.Query // of follower reads that need the leader's store, or nil
	waited time.Duration     // for its answer
}

func (g *getGroup) txn() bool { return g.commands[0].kind == singleTxnGet }

// startGets lets one worker serve groups that have the same time limit, as long as none waits.
func (st *stream) startGets(groups []*getGroup) {
	st.server.workers.Start(&getRun{groups: groups, trace: phase.Trace{Context: st.ctx}})
}

// getRun is the groups of one worker. They use its trace in turn.
type getRun struct {
	groups []*getGroup
	trace  phase.Trace
	asks   bool // the groups have queries to one store, which are not sent yet
}

// Run implements workers.Job.
func (r *getRun) Run() {
	ctx, cancel := r.groups[0].call.limit(&r.trace)
	defer cancel()
	if r.asks {
		r.askLeader(ctx)
	}
	workers.InTurn(ctx, r.groups, r.groups[0].stream.startGets)
	r.groups = nil // see phase.Trace
}

// Serve implements workers.Task.
func (g *getGroup) Serve(ctx context.Context) {
	start := time.Now()
	g.trace = phase.From(ctx)
	g.trace.Begin(&g.in.Arrival)
	if g.query != nil {
		g.trace.Waited(phase.ReadIndex, g.waited)
		start = start.Add(-g.waited)
	}
	if g.txn() {
		g.serveTxn(ctx, start)
	} else {
		g.serveRaw(ctx, start)
	}
}

// answer answers every get. get returns the response and the size of the value, or an error, for an
// index in the group. The closure does not escape, so it is not allocated.
func (g *getGroup) answer(start time.Time, metric *groupMetric, get func(i int) (_ *toClient, bytes int, _ error)) {
	var failures map[int]error // by index; nil until a get fails
	answers, bytes := make([]answer, 0, groupGets), 0
	for i, c := range g.commands {
		response, size, err := get(i)
		if err != nil {
			if failures == nil {
				failures = map[int]error{}
			}
			response, failures[i] = c.kind.refuse(g.stream.server.refuse(g.stream.ctx, err)), err
		}
		size += 16
		answers = append(answers, answer{id: c.id, response: response, bytes: size})
		if bytes += size; bytes > g.stream.server.limits.FrameBytes { // large answers are sent at once
			g.trace.Enter(phase.Send)
			g.stream.answer(g.in, answers...)
			g.trace.Resume()
			answers, bytes = answers[:0], 0
		}
	}
	g.stream.server.endSingles(g.trace, &g.singles, func(i int) error { return failures[i] })
	metric.add(len(g.commands), time.Since(start))
	g.stream.answer(g.in, answers...)
}

// A response to a get shares one allocation with its wrappers.
type (
	rawGetAnswer struct {
		response toClient
		command  tikvpb.BatchCommandsResponse_Response_RawGet
		message  kvrpcpb.RawGetResponse
	}
	txnGetAnswer struct {
		response toClient
		command  tikvpb.BatchCommandsResponse_Response_Get
		message  kvrpcpb.GetResponse
	}
)

func (g *getGroup) serveRaw(ctx context.Context, start time.Time) {
	s, messages := g.stream.server, make([]rawGetAnswer, len(g.commands))
	view, failed := s.rawOf(g.commands[0].context).View(ctx, g.call.ref)
	if failed == nil {
		s.served(g.call.ref, traffic.Get, len(g.commands))
		defer view.Close()
	}
	g.answer(start, &s.metrics.rawGet, func(i int) (*toClient, int, error) {
		o, c, err := &messages[i], &g.commands[i].single, failed
		if err == nil {
			var found bool
			o.message.Value, found, err = view.Get(c.cf, c.entry.Key)
			o.message.NotFound = !found
		}
		if err != nil {
			return nil, 0, err
		}
		o.command.RawGet, o.response.Cmd = &o.message, &o.command
		return &o.response, len(o.message.Value), nil
	})
}

// serveTxn takes one view at the latest requested timestamp. If that lies in the future, or beyond
// the closed time of a stale read, each get takes its own view, so that the other gets succeed.
func (g *getGroup) serveTxn(ctx context.Context, start time.Time) {
	s, messages := g.stream.server, make([]txnGetAnswer, len(g.commands))
	view, failed := s.o.Txn.QueriedView(ctx, g.call.ref, g.latest(), g.appendKeys(make([][]byte, 0, usualGets)), g.query)
	if failed == nil {
		s.served(g.call.ref, traffic.Get, len(g.commands))
		defer view.Close()
	}
	apart := len(g.commands) > 1 && failed != nil && (errors.As(failed, new(*txn.FutureTime)) || errors.As(failed, new(*region.DataNotReady)))
	g.answer(start, &s.metrics.txnGet, func(i int) (*toClient, int, error) {
		o, c := &messages[i], g.commands[i]
		var p txn.Pair
		found, err := false, failed
		switch read := txnwire.Read(c.context, c.single.at, c.commits); {
		case apart:
			p, found, err = s.o.Txn.Get(ctx, g.call.ref, read, c.single.entry.Key)
		case failed == nil:
			p, found, err = view.Get(read, c.single.entry.Key)
		}
		if err != nil {
			return nil, 0, s.o.Gate.CheckLocks(ctx, nil, err)
		}
		txnwire.FillGet(&o.message, p, found, c.commits)
		o.command.Get, o.response.Cmd = &o.message, &o.command
		return &o.response, len(p.Value), nil
	})
}

// usualGets is the size of a group whose list of keys needs no allocation.
const usualGets = 8

func (g *getGroup) appendKeys(keys [][]byte) [][]byte {
	keys = slices.Grow(keys, len(g.commands))
	for _, c := range g.commands {
		keys = append(keys, c.single.entry.Key)
	}
	return keys
}

// latest returns the largest timestamp of the gets.
func (g *getGroup) latest() (at uint64) {
	for _, c := range g.commands {
		at = max(at, c.single.at)
	}
	return at
}
