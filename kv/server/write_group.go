package server

import (
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/internal/claims"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/traffic"
)

// writeGroup is plain writes of one region.
type writeGroup struct {
	singles
	joined   *raw.Joined
	answered bool
	trace    phase.Trace

	generation *claims.Generation // counts the group until it is answered
}

func (g *writeGroup) full() bool {
	return len(g.commands) >= groupWrites || g.joined.Bytes() >= groupWriteBytes
}

// writeOutcome is the result of all writes of a group.
type writeOutcome struct {
	group *writeGroup
	err   error
}

// serveWrites submits groups that have the same time limit, and answers each when its outcome is
// known. One goroutine waits for all of them.
func (st *stream) serveWrites(in *admitted, groups []*writeGroup) {
	start, outcomes := time.Now(), make(chan writeOutcome, len(groups))
	ctx, cancel := groups[0].call.limit(st.ctx)
	defer cancel()
	for _, g := range groups {
		g.trace.Context = ctx
		g.trace.Begin(&in.Arrival)
		g.joined.Submit(&g.trace, g.call.ref, func(err error) { outcomes <- writeOutcome{g, err} })
	}
	var answers []answer
	for left := len(groups); left > 0; {
		answers = answers[:0]
		select {
		case o := <-outcomes:
			answers, left = st.concludeWrites(in, answers, o), left-1
		case <-ctx.Done():
		}
		for ; len(outcomes) > 0; left-- {
			answers = st.concludeWrites(in, answers, <-outcomes)
		}
		if err := ctx.Err(); err != nil {
			for _, g := range groups {
				answers = st.concludeWrites(in, answers, writeOutcome{g, &region.Undetermined{Region: g.call.ref.Region, Why: err.Error()}})
			}
			left = 0
		}
		if len(answers) > 0 {
			st.server.metrics.rawWrite.add(len(answers), time.Since(start))
			st.answer(in, answers...)
		}
	}
}

// concludeWrites appends the answers of a group, unless it has been answered. All of its writes
// have the same outcome, so those of one kind share an immutable response.
func (st *stream) concludeWrites(in *admitted, answers []answer, o writeOutcome) []answer {
	s, g, responses := st.server, o.group, &written
	if g.answered {
		return answers
	}
	g.generation.Done()
	if g.answered = true; o.err != nil {
		if errors.Is(o.err, raw.ErrMustWait) {
			// Each write waits on a worker of its own, so that the other regions need not wait.
			for _, c := range g.commands {
				st.serve(in, c.id, c.apart())
			}
			return answers
		}
		if len(g.commands) > 1 && concernsOne(o.err) {
			st.serveApart(in, g)
			return answers
		}
		responses = responsesOf(s.refuseMany(st.ctx, len(g.commands), o.err))
	}
	s.endSingles(&g.trace, &g.singles, func(int) error { return o.err })
	var kinds [singleDelete + 1]int
	for _, c := range g.commands {
		answers = append(answers, answer{id: c.id, response: responses[c.kind], bytes: 8})
		kinds[c.kind]++
	}
	if o.err == nil {
		s.served(g.call.ref, traffic.Put, kinds[singlePut])
		s.served(g.call.ref, traffic.Delete, kinds[singleDelete])
	}
	return answers
}

// writeResponses are the answers to writes with the same outcome, by their kind.
type writeResponses [singleDelete + 1]*toClient

// written answers writes that have been applied.
var written = *responsesOf(refusal{})

func responsesOf(r refusal) *writeResponses {
	return &writeResponses{singlePut: singlePut.refuse(r), singleDelete: singleDelete.refuse(r)}
}

// concernsOne reports whether a single write may have caused the group's error. Nothing was
// written in that case.
func concernsOne(err error) bool {
	return errors.As(err, new(*region.KeyNotInRegion)) || errors.As(err, new(*region.EntryTooLarge))
}

// serveApart tries each write of a group on its own.
func (st *stream) serveApart(in *admitted, together *writeGroup) {
	g := newGroups(st, in)
	g.call = together.call
	for _, c := range together.commands {
		g.addWrite(c)
		clear(g.byRegion)
	}
	g.start()
}
