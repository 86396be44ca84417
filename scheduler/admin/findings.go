package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// Findings says what is wrong with a cluster, and what to do about it.
type Findings struct {
	Now      time.Time  `json:"now"`
	Healthy  bool       `json:"healthy"`
	Summary  string     `json:"summary"`
	Survives []Survival `json:"survives"`
	Findings []Finding  `json:"findings"` // the worst first
	Omitted  int        `json:"omitted"`  // findings of a code that has too many to list

	// OnlyGatewaysDown says that the cluster would be healthy if a gateway ran.
	OnlyGatewaysDown bool `json:"only_gateways_down,omitempty"`
}

// Survival says how many more failures of one kind the cluster survives at the same time.
type Survival struct {
	Of       string `json:"of"` // "store", "scheduler", or the key of a label, such as "zone"
	Failures int    `json:"failures"`
}

// The severities of a Finding.
const (
	SeverityCritical = "critical" // some requests fail, or data is in doubt
	SeverityWarning  = "warning"  // the cluster serves, but needs an administrator soon
	SeverityInfo     = "info"     // it may be intended, or end by itself
)

// Finding is one thing that needs attention. docs/repair/troubleshoot.md lists the codes.
type Finding struct {
	Code     string    `json:"code"`
	Severity string    `json:"severity"`
	Since    time.Time `json:"since"` // when the scheduler that leads now first saw it
	Subject  Subject   `json:"subject"`
	Text     string    `json:"text"`    // one sentence, which may change between releases
	Command  string    `json:"command"` // what to run next; words in capitals are placeholders
	Manual   string    `json:"manual"`  // a page in the repository, often with an anchor

	// PartOf is the subject of the finding host-down that explains this one, if there is any. A
	// display should show only that finding.
	PartOf Subject `json:"part_of,omitzero"`
}

// The kinds of a Subject.
const (
	SubjectCluster   = "cluster"
	SubjectHost      = "host"
	SubjectStore     = "store"
	SubjectScheduler = "scheduler"
	SubjectGateway   = "gateway"
	SubjectRegion    = "region"
	SubjectKeyspace  = "keyspace"
	SubjectUser      = "user"
)

// Subject is what a Finding concerns.
type Subject struct {
	Kind string `json:"kind"`
	ID   string `json:"id,omitempty"` // of a store or a region, or the name of anything else
}

// Findings returns the cluster's findings.
func (c *Client) Findings(ctx context.Context) (*Findings, json.RawMessage, error) {
	return call[Findings](ctx, c, http.MethodGet, "flotilla/findings", nil)
}
