package refusal

import (
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// Refusal is an answer to a marked command.
type Refusal struct {
	Mark  uint64 // of the command
	Why   string
	Final bool // asking again cannot help
}

// Mark asks for a Refusal if the command is rejected. The scheduler chooses the mark; 0 means none.
func Mark(c *pdpb.RegionHeartbeatResponse, mark uint64) {
	extpb.RegionHeartbeatResponse(c).AddCommandMark(mark)
}

// MarkOf returns the mark of a command, 0 without one.
func MarkOf(c *pdpb.RegionHeartbeatResponse) uint64 {
	return extpb.RegionHeartbeatResponse(c).CommandMark()
}

// Attach puts a refusal into a report.
func (r *Refusal) Attach(report *pdpb.RegionHeartbeatRequest) {
	var f extpb.RefusalFields
	f.AddMark(r.Mark)
	f.AddWhy(r.Why)
	f.AddFinal(r.Final)
	extpb.RegionHeartbeatRequest(report).AddRefusal(f)
}

// Of returns the refusal in a report, nil when there is none that can be read.
func Of(report *pdpb.RegionHeartbeatRequest) *Refusal {
	f := extpb.RegionHeartbeatRequest(report).Refusal()
	if f.Mark() == 0 {
		return nil
	}
	return &Refusal{Mark: f.Mark(), Why: f.Why(), Final: f.Final()}
}
