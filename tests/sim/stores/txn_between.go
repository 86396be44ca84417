package stores

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/kv/waitgraph"
)

// Stores call each other for closed times, follower reads and deadlocks. These calls suffer from
// the partitions of Raft's network, and are also lost, repeated and delayed like those of clients.

// callPeer lets the store of another machine answer a request. It returns when ctx ends at the latest.
func callPeer[Q, A proto.Message](ctx context.Context, from *service, to int, request Q, answer func(*service, Q) (A, error)) (response A, err error) {
	t, here := from.process.cluster.txns, from.process.machine.ID
	k, request := &call{tasks: from.tasks, done: from.tasks.NewEvent()}, proto.CloneOf(request)
	send := func(arrive func()) {
		if d, arrives := t.delay(); arrives && (here == to || t.cluster.Network.Whole(here, to)) {
			t.world.After(d, arrive)
		}
	}
	var first A
	arrive := func() {
		if t.cluster.running[to] == nil {
			send(func() { k.end(nil, errGone) })
			return
		}
		t.onService(to, func(s *service) {
			s.peerCalls++
			s.tasks.Start(func() {
				a, err := answer(s, proto.CloneOf(request))
				if t.world.Traced() {
					t.world.Sayf("machine %d answers %T %v of machine %d with %v, %v", to, request, request, here, a, err)
				}
				s.peerCalls, a = s.peerCalls-1, proto.CloneOf(a)
				send(func() {
					if !k.ended {
						first = a
						k.end(nil, err)
					}
				})
			})
		})
	}
	if send(arrive); t.happens(t.options.repeatPerMille) {
		t.world.After(t.upTo(t.options.repeatDelay), arrive)
	}
	if err := k.done.Wait(ctx); err != nil {
		k.ended = true
		return response, err
	}
	return first, k.err
}

// Pull implements closedtime.Stores.
func (s *service) Pull(ctx context.Context, store uint64, q *closedpb.PullRequest) (*closedpb.PullResponse, error) {
	defer func() { s.pulled = true }()
	return callPeer(ctx, s, int(store), q, func(s *service, q *closedpb.PullRequest) (*closedpb.PullResponse, error) {
		return s.executor.Closed().Pull(context.Background(), q)
	})
}

// Ask implements closedtime.Stores.
func (s *service) Ask(ctx context.Context, store uint64, q *closedpb.AskRequest) (*closedpb.AskResponse, error) {
	return callPeer(ctx, s, int(store), q, func(s *service, q *closedpb.AskRequest) (*closedpb.AskResponse, error) {
		response, err := s.executor.Closed().Ask(context.Background(), q)
		if s.process.cluster.txns.options.keyspaces {
			s.noteQuestions(q, response)
		}
		return response, err
	})
}

// reportWaits sends a store's waits to the deadlock detector. As in the product, that is the store
// which leads the first region, as far as the scheduler knows.
func (s *service) reportWaits(ctx context.Context, r *waitpb.Report) (*waitpb.Reply, error) {
	first := s.process.cluster.scheduler.find(nil)
	if r.StoreId = uint64(s.process.machine.ID); first == nil || first.leader == nil {
		return nil, errDeaf
	}
	return callPeer(ctx, s, int(first.leader.StoreId), r, func(s *service, r *waitpb.Report) (*waitpb.Reply, error) {
		if s.process.leads[s.process.store.RegionFor(nil).GetId()] == 0 {
			s.graph = waitgraph.Graph{}
			return nil, errGone
		}
		return s.graph.Report(s.tasks.Now(), r), nil
	})
}
