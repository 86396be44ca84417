package server

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/internal/gate"
	"github.com/flotillakv/flotilla/kv/internal/txnwire"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/traffic"
)

// Limits of one txnGroup. Requests of more keys gain little from sharing.
const (
	groupCommands = 128
	memberKeys    = 16
	memberBytes   = 16 << 10
)

// txnGroup is prewrites of one region, or commits. They share a view and a write.
type txnGroup struct {
	stream  *stream
	in      *admitted
	call    call
	commits bool
	members []member
	first   [1]member // memory for members: with many regions, most groups have one

	trace    phase.Trace
	joined   *txn.Group
	outcomes chan<- txnOutcome // of its txnRun
}

// member is a request of a txnGroup.
type member struct {
	id       uint64
	request  *fromClient
	protocol percolator.Protocol // of a prewrite
	outcome  *txn.Outcome        // nil: it is served apart
}

// smallChange returns a prewrite or a commit that is small enough for a
// group, and nil for any other request.
func smallChange(r *fromClient) gate.Message {
	if c := r.GetCommit(); c != nil && len(c.Keys) <= memberKeys {
		return c
	}
	p := r.GetPrewrite()
	if p == nil || len(p.Mutations) > memberKeys {
		return nil
	}
	bytes := 0
	for _, m := range p.Mutations {
		bytes += len(m.GetValue())
	}
	if bytes > memberBytes {
		return nil
	}
	return p
}

func (g *txnGroup) add(m member) {
	if g.members == nil {
		g.members = g.first[:0]
	}
	g.members = append(g.members, m)
}

// Size implements workers.Group.
func (g *txnGroup) Size() (timeout time.Duration, commands int) {
	return g.call.timeout, len(g.members)
}

// Serve implements workers.Task. It decides the requests, and submits their write.
func (g *txnGroup) Serve(ctx context.Context) {
	g.trace.Context = ctx
	g.trace.Begin(&g.in.Arrival)

	g.joined = g.stream.server.o.Txn.Group()
	for i := range g.members {
		m := &g.members[i]
		if m.join(g.joined); m.outcome == nil {
			g.stream.serve(g.in, m.id, m.request)
		}
	}
	g.joined.Submit(&g.trace, g.call.ref, func(err error) { g.outcomes <- txnOutcome{g, err} })
}

// conclude appends the answers of a group whose write has ended with err.
func (g *txnGroup) conclude(answers []answer, err error, took time.Duration) []answer {
	s, before, succeeded := g.stream.server, len(answers), 0
	g.joined.Finish(err)

	slow := s.slow.End(&g.trace)
	for i := range g.members {
		switch m := &g.members[i]; {
		case m.outcome == nil:
		case errors.Is(m.outcome.Err, txn.ErrApart):
			g.stream.serve(g.in, m.id, m.request)
		default:
			if slow != nil {
				slow.Add(g.method(), g.call.ref.Region, kindOf(m.outcome.Err))
			}
			response := g.response(m)
			answers = append(answers, answer{id: m.id, response: response, bytes: response.Size()})
			if m.outcome.Err == nil {
				succeeded++
			}
		}
	}

	s.served(g.call.ref, g.query(), succeeded)
	if len(answers) > before {
		g.metric().add(len(answers)-before, took)
	}
	g.in, g.joined, g.members, g.first[0] = nil, nil, nil, member{} // see phase.Trace
	return answers
}

func (g *txnGroup) concluded() bool { return g.members == nil }

func (m *member) join(group *txn.Group) {
	if c := m.request.GetCommit(); c != nil {
		m.outcome = group.Commit(c.StartVersion, c.CommitVersion, c.Keys)
	} else if p, err := txnwire.Prewrite(m.request.GetPrewrite()); err == nil {
		m.outcome, m.protocol = group.Prewrite(p), p.Protocol
	}
}

func (g *txnGroup) response(m *member) *toClient {
	s, err := g.stream.server, m.outcome.Err
	switch {
	case g.commits && err != nil:
		return kvCommit.refusal(s.refuse(g.stream.ctx, err))
	case g.commits:
		return kvCommit.wrap(&kvrpcpb.CommitResponse{CommitVersion: m.outcome.Commit})
	case err != nil:
		return kvPrewrite.refusal(s.refuse(g.stream.ctx, s.o.Gate.CheckLocks(g.stream.ctx, nil, err)))
	}
	return kvPrewrite.wrap(s.prewritten(m.protocol, m.outcome.Commit))
}

func (g *txnGroup) method() string {
	if g.commits {
		return kvCommit.method
	}
	return kvPrewrite.method
}

func (g *txnGroup) metric() *groupMetric {
	if g.commits {
		return &g.stream.server.metrics.commit
	}
	return &g.stream.server.metrics.prewrite
}

func (g *txnGroup) query() traffic.Query {
	if g.commits {
		return traffic.Commit
	}
	return traffic.Prewrite
}
