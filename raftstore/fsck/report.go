package fsck

import (
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Report describes a store's disk. It redacts user keys unless redact.ShowUserData allows them.
type Report struct {
	Dir      string    `json:"dir"`
	Cluster  uint64    `json:"cluster"`
	Store    uint64    `json:"store"`
	Engine   string    `json:"engine"`
	Format   int       `json:"format"`
	Kind     string    `json:"kind"`    // of the data: undecided, raw or transactional
	Healthy  bool      `json:"healthy"` // no finding is damage
	Findings []Finding `json:"findings"`

	Segments []logstore.SegmentSummary `json:"log_segments"`
	Regions  []Region                  `json:"regions"`

	ClusterText uint64 `json:"cluster_text,string"` // for programs that round the number

	Rows    uint64 `json:"rows"` // that could be read
	Bytes   uint64 `json:"bytes"`
	LastSeq uint64 `json:"engine_sequence"`
}

// Finding is a difference from the disk of a cleanly closed store.
type Finding struct {
	Damage bool   `json:"damage"` // an operator must act
	Region uint64 `json:"region,omitempty"`
	Where  string `json:"where"`
	What   string `json:"what"`
	Do     string `json:"do,omitempty"`
}

// Region describes one region's state in the log and the engine.
type Region struct {
	ID    uint64       `json:"id"`
	State string       `json:"state"`
	Start string       `json:"start"`
	End   string       `json:"end"`
	Epoch region.Epoch `json:"epoch"`
	Peers []Peer       `json:"peers"`

	// From and To are the bounds as the application's keys. Check leaves them to its caller.
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`

	HasLog   bool   `json:"has_log"`
	First    uint64 `json:"first_index"` // of the log; beyond Last when it is empty
	Last     uint64 `json:"last_index"`
	LastTerm uint64 `json:"last_term"`
	Term     uint64 `json:"term"` // of the hard state
	Vote     uint64 `json:"vote"`
	Commit   uint64 `json:"commit"`
	LogBytes int64  `json:"log_bytes"`

	Applied     uint64   `json:"applied"`
	AppliedTerm uint64   `json:"applied_term"`
	Marks       []string `json:"marks,omitempty"`

	Rows  uint64 `json:"rows"`
	Bytes uint64 `json:"bytes"`

	Tail []Entry `json:"tail,omitempty"` // only for Input.Detail
}

// Peer is a replica in the stored descriptor of a region.
type Peer struct {
	ID    uint64 `json:"id"`
	Store uint64 `json:"store"`
	Role  string `json:"role"`
}

// Entry describes a log entry, without user data.
type Entry struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	Kind  string `json:"kind"`
	Bytes int    `json:"bytes"`
}

// The values of Region.State.
const (
	normal     = "normal"
	merging    = "merging"
	installing = "installing"
	gone       = "gone"
	logged     = "in the log" // the next start writes the engine's state from the log
	waiting    = "waiting"    // for its split to be applied again, or for its first snapshot
	unknown    = "unknown"
)

// Advice for Finding.Do.
const (
	doReplace = "if the other replicas are healthy, start a new store in an empty directory and remove this one from the cluster; " +
		"if most of them are lost too, see flotilla recover quorum"
	doKeep = "keep the directory as it is, and check the disk for faults; " + doReplace
)

// Damaged adds a finding that needs an operator, and marks the store as unhealthy.
func (r *Report) Damaged(f Finding) {
	f.Damage, r.Healthy = true, false
	r.Findings = append(r.Findings, f)
}

// Note adds a finding that the next start repairs.
func (r *Report) Note(f Finding) { r.Findings = append(r.Findings, f) }
