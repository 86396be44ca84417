package server

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/internal/workers"
	"github.com/flotillakv/flotilla/kv/closedtime"
)

// startFollowerGets starts the groups that must ask their leader's store, and returns the others.
// Those that ask the same store wait together, on one worker, so their responses share a frame as
// their requests did. A store that does not respond delays only the regions that it leads.
func (st *stream) startFollowerGets(groups []*getGroup) (others []*getGroup) {
	others, byLeader := groups[:0], map[uint64][]*getGroup{}
	for _, g := range groups {
		if g.call.ref.Replica && g.txn() {
			g.query = st.server.o.Txn.Query(g.call.ref, g.latest(), g.appendKeys(make([][]byte, 0, usualGets)))
		}
		if g.query == nil {
			others = append(others, g)
		} else {
			byLeader[g.query.Leader] = append(byLeader[g.query.Leader], g)
		}
	}
	for _, asking := range byLeader {
		for run := range workers.Runs(asking, groupGets) {
			st.server.workers.Start(&getRun{groups: run, trace: phase.Trace{Context: st.ctx}, asks: true})
		}
	}
	return others
}

// askLeader sends the queries of all groups, and waits for the response.
func (r *getRun) askLeader(ctx context.Context) {
	queries, began := make([]*closedtime.Query, len(r.groups)), time.Now()
	for i, g := range r.groups {
		queries[i] = g.query
	}
	r.groups[0].stream.server.o.Txn.Closed().Send(ctx, queries)
	waited := time.Since(began)
	for _, g := range r.groups {
		g.waited = waited
	}
}
