package server

import (
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/workers"
	"github.com/flotillakv/flotilla/kv/internal/gate"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// groups gather the small commands of one frame by the region they are for. A group of
// gets shares a view; a group of writes is one write; prewrites and commits share both.
// Commands of one frame are concurrent, so any of them may come first; each is answered by itself.
type groups struct {
	stream  *stream
	in      *admitted
	gets    []*getGroup
	writes  []*writeGroup
	changes []*txnGroup

	byRegion map[uint64]latest

	context *kvrpcpb.Context // of the single before
	txn     bool             // that one is transactional
	call    call             // parsed from its context
	err     error
}

// latest holds the newest groups of a region, which further commands may join.
type latest struct {
	gets    [2]*getGroup // at a timestamp or raw, and of the newest version
	write   *writeGroup
	changes [2]*txnGroup // prewrites and commits
}

// singles are the commands of a group of gets or writes.
type singles struct {
	call     call
	commands []*incoming
	first    [1]*incoming // memory for commands: with many regions, most groups have one
}

func (s *singles) add(c *incoming) {
	if s.commands == nil {
		s.commands = s.first[:0]
	}
	s.commands = append(s.commands, c)
}

// Size implements workers.Group.
func (s *singles) Size() (timeout time.Duration, commands int) {
	return s.call.timeout, len(s.commands)
}

// Limits of one group. Gets are spread over workers when there are many; writes
// shall stay small against a log entry.
const (
	groupGets       = 64
	groupWrites     = 512
	groupWriteBytes = 512 << 10
)

func newGroups(st *stream, in *admitted) *groups {
	return &groups{stream: st, in: in, byRegion: map[uint64]latest{}}
}

// add puts a single into its group, or answers it when it can never succeed.
func (g *groups) add(id uint64, c *incoming) {
	s, isTxn := g.stream.server, c.kind == singleTxnGet
	if c.context != g.context || c.context == nil || isTxn != g.txn {
		g.context, g.txn = c.context, isTxn
		if g.call, g.err = s.open(c.context, isTxn); g.err == nil && !g.call.v2 {
			g.err = s.admit(isTxn)
		}
		if isTxn {
			g.call.ref = onReplica(g.call.ref, c.context)
		}
	}
	switch c.id = id; {
	case g.err != nil:
		g.stream.answer(g.in, answer{id: id, response: c.kind.refuse(s.refuse(g.stream.ctx, g.err))})
	case !s.o.Gate.Try(g.stream.caller, c.describe(), g.call.ref):
		g.stream.serve(g.in, id, c.apart())
	case c.kind == singleGet, isTxn:
		g.addGet(c)
	default:
		g.addWrite(c)
	}
}

// addOther puts a small prewrite or commit into its group, and starts any other command.
func (g *groups) addOther(id uint64, r *fromClient) {
	if s, m := g.stream.server, smallChange(r); m != nil && !s.claims.Concerns(m) {
		call, err := s.open(m.GetContext(), true)
		if err == nil && s.admit(true) == nil && s.o.Gate.Try(g.stream.caller, gate.Describe(m), call.ref) {
			g.change(call, r.GetCommit() != nil).add(member{id: id, request: r})
			return
		}
	}
	g.stream.serve(g.in, id, r)
}

// change returns the group of prewrites or commits for a call that has room.
func (g *groups) change(c call, commits bool) *txnGroup {
	l, kind := g.byRegion[c.ref.Region], 0
	if commits {
		kind = 1
	}
	if group := l.changes[kind]; group == nil || group.call != c || len(group.members) == groupCommands {
		l.changes[kind] = &txnGroup{stream: g.stream, in: g.in, call: c, commits: commits}
		g.changes, g.byRegion[c.ref.Region] = append(g.changes, l.changes[kind]), l
	}
	return l.changes[kind]
}

// addGet puts a get into a group for the current call.
func (g *groups) addGet(c *incoming) {
	l, kind := g.byRegion[g.call.ref.Region], 0
	if c.single.at == percolator.Newest { // such a view records no read time
		kind = 1
	}
	if group := l.gets[kind]; group == nil || group.call != g.call || group.commands[0].kind != c.kind || len(group.commands) == groupGets {
		l.gets[kind] = &getGroup{stream: g.stream, in: g.in, singles: singles{call: g.call}}
		g.gets, g.byRegion[g.call.ref.Region] = append(g.gets, l.gets[kind]), l
	}
	l.gets[kind].add(c)
}

// addWrite puts a write into a group for the current call, or answers it if it can never succeed.
func (g *groups) addWrite(c *incoming) {
	s, l := g.stream.server, g.byRegion[g.call.ref.Region]
	if l.write == nil || l.write.call != g.call || l.write.full() {
		l.write = &writeGroup{singles: singles{call: g.call}, joined: s.rawOf(c.context).Join()}
		l.write.generation = s.claims.BeginRaw()
		g.writes, g.byRegion[g.call.ref.Region] = append(g.writes, l.write), l
	}
	if s.claims.Covers(c.single.entry.Key) {
		g.stream.serve(g.in, c.id, c.apart())
		return
	}
	if err := l.write.joined.Add(c.single.cf, c.single.entry); err != nil {
		g.stream.answer(g.in, answer{id: c.id, response: c.kind.refuse(s.refuse(g.stream.ctx, err))})
		return
	}
	l.write.add(c)
}

// start hands the groups to workers. A worker takes the groups of one kind for many regions.
func (g *groups) start() {
	st, in := g.stream, g.in
	for gets := range workers.Runs(st.startFollowerGets(g.gets), groupGets) {
		st.startGets(gets)
	}
	for writes := range workers.Runs(g.writes, groupWrites) {
		st.server.workers.Run(func() { st.serveWrites(in, writes) })
	}
	for changes := range workers.Runs(g.changes, groupCommands) {
		st.server.workers.Start(&txnRun{stream: st, in: in, groups: changes})
	}
}

// refuse answers a single of this kind with an error.
func (k singleKind) refuse(r refusal) *toClient {
	switch k {
	case singleGet:
		return rawGet.refusal(r)
	case singleTxnGet:
		return kvGet.refusal(r)
	case singlePut:
		return rawPut.refusal(r)
	}
	return rawDelete.refusal(r)
}
