package transferwire

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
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

// Request returns the message that carries a report.
func Request(r Report) *pdpb.RegionHeartbeatRequest {
	body, _ := json.Marshal(r) // it has only whole numbers and strings
	req := new(pdpb.RegionHeartbeatRequest)
	extpb.RegionHeartbeatRequest(req).AddTransferReport(body)
	return req
}

// ReportOf returns the report in a request, cut to the limits of a report.
func ReportOf(req *pdpb.RegionHeartbeatRequest) (r Report, found bool) {
	fields := extpb.RegionHeartbeatRequest(req)
	body := fields.TransferReport()
	if body == nil || len(*fields) > maxReportBytes || json.Unmarshal(body, &r) != nil {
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
