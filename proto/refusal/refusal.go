package refusal

import (
	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// Refusal is an answer to a marked command.
type Refusal struct {
	Mark  uint64 // of the command
	Why   string
	Final bool // asking again cannot help
}

// field is our number in both messages, far above kvproto's.
const field protowire.Number = 50_001

// The fields of a Refusal.
const (
	markField protowire.Number = iota + 1
	whyField
	finalField
)

// Mark asks for a Refusal if the command is rejected. The scheduler chooses the mark; 0 means none.
func Mark(c *pdpb.RegionHeartbeatResponse, mark uint64) {
	c.XXX_unrecognized = protowire.AppendVarint(protowire.AppendTag(c.XXX_unrecognized, field, protowire.VarintType), mark)
}

// MarkOf returns the mark of a command, 0 without one.
func MarkOf(c *pdpb.RegionHeartbeatResponse) uint64 {
	mark, _, _ := unknown.Find(c.XXX_unrecognized, field)
	return mark
}

// Attach puts a refusal into a report.
func (r *Refusal) Attach(report *pdpb.RegionHeartbeatRequest) {
	body := protowire.AppendVarint(protowire.AppendTag(nil, markField, protowire.VarintType), r.Mark)
	body = protowire.AppendString(protowire.AppendTag(body, whyField, protowire.BytesType), r.Why)
	body = protowire.AppendVarint(protowire.AppendTag(body, finalField, protowire.VarintType), protowire.EncodeBool(r.Final))
	report.XXX_unrecognized = protowire.AppendBytes(protowire.AppendTag(report.XXX_unrecognized, field, protowire.BytesType), body)
}

// Of returns the refusal in a report, nil when there is none that can be read.
func Of(report *pdpb.RegionHeartbeatRequest) *Refusal {
	_, body, _ := unknown.Find(report.XXX_unrecognized, field)
	mark, _, _ := unknown.Find(body, markField)
	if mark == 0 {
		return nil
	}
	_, why, _ := unknown.Find(body, whyField)
	final, _, _ := unknown.Find(body, finalField)
	return &Refusal{Mark: mark, Why: string(why), Final: protowire.DecodeBool(final)}
}
