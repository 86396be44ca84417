package transferwire

import (
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// ReportEvery is how often a store reports while it works on snapshots.
const ReportEvery = 500 * time.Millisecond

// The limits of a report.
const (
	MaxWork     = 512
	MaxWhyBytes = 200

	maxReportBytes = 1 << 20
)

// Report is all that a store does with snapshots at one moment. It replaces the previous one. It
// travels in a pdpb.RegionHeartbeatRequest without a region.
type Report struct {
	Store       uint64 `json:"store"`
	Limits      Limits `json:"limits"`                 // in force
	ReceiveRate int64  `json:"receive_rate,omitempty"` // includes snapshots that began and ended between two reports
	Work        []Work `json:"work,omitempty"`
}

// The kinds of work.
const (
	Building  = "building"
	Sending   = "sending"
	Receiving = "receiving"
	Ingesting = "ingesting"
)

// Work is one piece of work on a snapshot that is under way, or that waits after a setback.
type Work struct {
	Kind   string `json:"kind"`
	Region uint64 `json:"region"`
	Store  uint64 `json:"store,omitempty"` // the other one, when sending or receiving
	Index  uint64 `json:"index,omitempty"` // of the snapshot
	Bytes  int64  `json:"bytes,omitempty"`
	Total  int64  `json:"total,omitempty"`
	Rate   int64  `json:"rate,omitempty"`

	Busy bool   `json:"busy,omitempty"` // it waits for the store's limit of concurrency
	Why  string `json:"why,omitempty"`  // the last attempt has failed for another reason
}

// Waits reports whether the work is not under way.
func (w Work) Waits() bool { return w.Busy || w.Why != "" }

// AppendReport adds a report to the unknown fields of a pdpb.RegionHeartbeatRequest.
func AppendReport(fields []byte, r Report) []byte { return appendJSON(fields, reportField, r) }

// ReportOf returns the report in the unknown fields of a pdpb.RegionHeartbeatRequest, cut to the
// limits of a report.
func ReportOf(fields []byte) (r Report, found bool) {
	if len(fields) > maxReportBytes || !findJSON(fields, reportField, &r) {
		return Report{}, false
	}
	sane := func(n int64) int64 { return min(max(n, 0), 1<<40) } // so that sums do not overflow
	r.ReceiveRate, r.Work = sane(r.ReceiveRate), slices.Clone(r.Work[:min(len(r.Work), MaxWork)])
	for i := range r.Work {
		w := &r.Work[i]
		w.Bytes, w.Total, w.Rate, w.Why = sane(w.Bytes), sane(w.Total), sane(w.Rate), w.Why[:min(len(w.Why), MaxWhyBytes)]
	}
	return r, true
}

// AnswerHeartbeat returns the unknown fields of the response to a store heartbeat. If the store can
// report its transfers, they say that the scheduler wants that. It does not write to response.
func AnswerHeartbeat(stats, response []byte) []byte {
	if _, _, reports := unknown.Find(stats, ownLimitsField); !reports {
		return response
	}
	return protowire.AppendVarint(protowire.AppendTag(slices.Clip(response), wantedField, protowire.VarintType), 1)
}

// Wanted reports whether the response to a store heartbeat comes from a scheduler that takes reports
// and stores limits.
func Wanted(response []byte) bool {
	_, _, found := unknown.Find(response, wantedField)
	return found
}
