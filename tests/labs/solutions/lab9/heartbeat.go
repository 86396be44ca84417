package lab9

import (
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// lastHeartbeat is what a peer remembers of its last report to the scheduler.
//
//lab:gap 9d.3
type lastHeartbeat struct {
	term  uint64
	epoch region.Epoch
	tick  int
}

// heartbeat is called at the end of each of a peer's turns on the raft worker. Only a leader reports
// to the scheduler: at once in a new term or with a new epoch, and otherwise every
// Config.HeartbeatTicks. A member is pending unless the log is known to be enough for it to catch
// up, that is, if its Match in Raft's Status is below the log's Base.
//
//lab:gap 9d.3
func (p *Peer) heartbeat() {
	status := p.raft.Status()
	if status.Role != raft.Leader {
		return
	}
	last, now := p.lastHeartbeat, lastHeartbeat{status.Term, region.EpochOf(p.region), p.ticks}
	if now.term == last.term && now.epoch == last.epoch && now.tick < last.tick+p.store.Config.HeartbeatTicks {
		return
	}
	p.lastHeartbeat = now
	report := machine.Heartbeat{Region: p.region, Leader: p.member(p.id), Term: status.Term}
	for _, member := range status.Progress {
		if member.Match < p.log().Base.Index {
			report.Pending = append(report.Pending, p.member(member.ID))
		}
	}
	p.store.Scheduler.Heartbeat(report)
}
