package member

import (
	"context"
	"sync"

	"github.com/flotillakv/flotilla/internal/hosts/canstop"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// Survey tests whether the other members can rely on this one while one of them is stopped.
func (r *Roster) Survey(ctx context.Context) canstop.MemberSurvey {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()

	e := r.member.etcd.Load()
	others := e.otherVoters()
	reached := make([]bool, len(others))
	var probes sync.WaitGroup
	for i, x := range others {
		probes.Go(func() {
			there, _ := mover{r.member, e}.whoIsAt(ctx, x.PeerURLs[0]) // zero after an error
			reached[i] = there.Member == uint64(x.ID) && !e.peers.raft.ActiveSince(x.ID).IsZero()
		})
	}

	// A linearizable read of any key gets the leader's commit index, and waits until it is applied here.
	_, err := e.client.Get(ctx, storage.PriorityPath(e.id()))
	probes.Wait()

	survey := canstop.MemberSurvey{ID: e.id(), CaughtUp: err == nil && r.member.ctx.Err() == nil, Reached: []string{}}
	for i, x := range others {
		if reached[i] {
			survey.Reached = append(survey.Reached, x.Name)
		}
	}
	return survey
}
