package host

import (
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

const (
	commandLimit = 1024              // commands that the store has not answered
	answerTicks  = 4 * electionTicks // how long the sender of a command waits for the store
)

// submit passes a command to the store, and calls done once, on any goroutine.
//
// A store that is cut off cannot learn the outcome of its proposals, so the wait has a limit. A
// transaction may release its latches after that limit: a later read follows the write in the log.
func (h *host) submit(c machine.Command, done machine.Callback) {
	h.loop.post(func() {
		if err := h.checkAvailable(c.Region); err != nil {
			done(machine.Response{Err: err})
			return
		}
		limit := time.AfterFunc(answerTicks*h.tick, func() {
			done(machine.Response{Err: &region.Undetermined{Region: c.Region, Why: "the store has not answered in time"}})
		})
		h.unanswered++
		answered := false
		h.loop.store.Submit(c, func(r machine.Response) {
			if answered {
				panic(fmt.Sprintf("a callback must be called exactly once, but a command to region %d got a second answer", c.Region))
			}
			answered = true
			h.unanswered--
			if limit.Stop() {
				done(r)
			}
		})
	})
}

// call submits a command and waits for its response.
func (h *host) call(c machine.Command) machine.Response {
	response := make(chan machine.Response, 1)
	h.submit(c, func(r machine.Response) { response <- r })
	return <-response
}

// checkAvailable rejects a command that would only wait. The Raft of lab 2 need not step down when
// most voters are silent, so the host sends the clients of such a leader elsewhere.
func (h *host) checkAvailable(regionID uint64) error {
	r := h.engine.View().Replica(regionID)
	voters, silent := machine.ConfStateOf(r.Region).Voters, 0
	for _, member := range h.raftStatus(r.PeerID).Progress {
		if member.ID != r.PeerID && member.Silent > electionTicks && slices.Contains(voters, member.ID) {
			silent++
		}
	}
	switch {
	case silent > 0 && 2*silent >= len(voters):
		return &region.NotLeader{Region: regionID}
	case h.unanswered >= commandLimit:
		return &region.Busy{Reason: fmt.Sprintf("the store has not answered %d commands", h.unanswered)}
	}
	return nil
}
