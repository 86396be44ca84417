package server

import (
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/traffic"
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

	context *kvrpcpb.Context // of the single before
	txn     bool             // that one is transactional
	call    call             // parsed from its context
	err     error
}

// Limits of one group. Gets are spread over workers when there are many; writes
// shall stay small against a log entry.
const (
	groupGets       = 64
	groupWrites     = 512
	groupWriteBytes = 512 << 10
)

func newGroups(st *stream, in *admitted) *groups { return &groups{stream: st, in: in} }

// add puts a single into its group, or answers it when it can never succeed.
func (g *groups) add(id uint64, c *incoming) {
	s, txn := g.stream.server, c.kind == singleTxnGet
	if c.context != g.context || c.context == nil || txn != g.txn {
		g.context, g.txn = c.context, txn
		if g.call, g.err = s.open(c.context, txn); g.err == nil {
			g.err = s.admit(txn)
		}
	}
	switch {
	case g.err != nil:
		g.stream.answer(g.in, answer{id: id, response: c.kind.refuse(s.refuse(g.err))})
	case c.kind == singleGet, txn:
		g.get(c).add(id, c)
	default:
		g.write().add(id, c)
	}
}

// addOther puts a small prewrite or commit into its group, and starts any other command.
func (g *groups) addOther(id uint64, r *fromClient) {
	if c := smallChange(r); c != nil {
		if call, err := g.stream.server.open(c, true); err == nil && g.stream.server.admit(true) == nil {
			group := g.change(call, r.GetCommit() != nil)
			group.members = append(group.members, member{id: id, request: r})
			return
		}
	}
	g.stream.serve(g.in, id, r)
}

// change returns the group of prewrites or commits for a call that has room.
func (g *groups) change(c call, commits bool) *txnGroup {
	for _, group := range g.changes {
		if group.call == c && group.commits == commits && len(group.members) < groupCommands {
			return group
		}
	}
	group := &txnGroup{stream: g.stream, in: g.in, call: c, commits: commits}
	g.changes = append(g.changes, group)
	return group
}

// get returns the group of gets for the current call that has room. A frame names few
// regions.
func (g *groups) get(c *incoming) *getGroup {
	for _, group := range g.gets {
		if group.call == g.call && group.takes(c) {
			return group
		}
	}
	group := &getGroup{stream: g.stream, in: g.in, call: g.call}
	g.gets = append(g.gets, group)
	return group
}

// write returns the group of writes for the current call that has room.
func (g *groups) write() *writeGroup {
	for _, group := range g.writes {
		if group.call == g.call && !group.full() {
			return group
		}
	}
	group := &writeGroup{stream: g.stream, in: g.in, call: g.call, joined: g.stream.server.raw.Join()}
	g.writes = append(g.writes, group)
	return group
}

// start hands every group to a worker.
func (g *groups) start() {
	for _, group := range g.gets {
		g.stream.server.workers.run(group.serve)
	}
	for _, group := range g.writes {
		g.stream.server.workers.run(group.serve)
	}
	for _, group := range g.changes {
		g.stream.server.workers.run(group.serve)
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

// writeGroup is plain writes of one region.
type writeGroup struct {
	stream   *stream
	in       *admitted
	call     call
	joined   *raw.Joined
	ids      []uint64
	commands []*incoming
}

func (g *writeGroup) full() bool {
	return len(g.ids) >= groupWrites || g.joined.Bytes() >= groupWriteBytes
}

// add takes a write into the group, or answers one that can never succeed.
func (g *writeGroup) add(id uint64, c *incoming) {
	if err := g.joined.Add(c.single.cf, c.single.entry); err != nil {
		g.stream.answer(g.in, answer{id: id, response: c.kind.refuse(g.stream.server.refuse(err))})
		return
	}
	g.ids, g.commands = append(g.ids, id), append(g.commands, c)
}

// serve executes the writes. All have the same outcome, so writes of one kind share an immutable
// response.
func (g *writeGroup) serve() {
	if len(g.ids) == 0 {
		return
	}
	s, start := g.stream.server, time.Now()
	ctx, cancel := g.call.limit(g.stream.ctx)
	defer cancel()
	err := g.joined.Commit(ctx, g.call.ref)
	if err != nil && len(g.ids) > 1 && concernsOne(err) {
		g.serveApart()
		return
	}
	responses := &written
	if err != nil {
		responses = responsesOf(s.refuse(err))
	}
	answers := make([]answer, len(g.ids))
	var kinds [singleDelete + 1]int
	for i, id := range g.ids {
		answers[i] = answer{id: id, response: responses[g.commands[i].kind], bytes: 8}
		kinds[g.commands[i].kind]++
	}
	if err == nil {
		s.served(g.call.ref, traffic.Put, kinds[singlePut])
		s.served(g.call.ref, traffic.Delete, kinds[singleDelete])
	}
	s.metrics.rawWrite.add(len(g.ids), time.Since(start))
	g.stream.answer(g.in, answers...)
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
	var key *region.KeyNotInRegion
	var entry *region.EntryTooLarge
	return errors.As(err, &key) || errors.As(err, &entry)
}

// serveApart tries each write on its own.
func (g *writeGroup) serveApart() {
	for i, id := range g.ids {
		apart := &writeGroup{stream: g.stream, in: g.in, call: g.call, joined: g.stream.server.raw.Join()}
		apart.add(id, g.commands[i])
		g.stream.server.workers.run(apart.serve)
	}
}
