package usage

import (
	"encoding/json"
	"slices"
	"time"
)

// These limit a report.
const (
	MaxUsers     = 512
	MaxNameBytes = 256 // of a user's name or a serial number

	maxReportBytes = 2 << 20
)

// Reason says why a request was rejected.
type Reason string

// The reasons. The scheduler's HTTP API shows them.
const (
	Revoked        Reason = "revoked"
	TokenExpired   Reason = "token-expired"
	TokensDisabled Reason = "tokens-disabled"
	NoPermission   Reason = "no-permission"
)

// Reasons lists all reasons.
var Reasons = []Reason{Revoked, TokenExpired, TokensDisabled, NoPermission}

// Report lists the users who have made a request within the last hour, sorted by name.
type Report []User

// User is what a gateway has done for one user.
type User struct {
	Name     string `json:"name"`
	LastHour Counts `json:"last_hour"`

	// Recent covers the last RecentSpan, which is about a minute.
	Recent     Counts        `json:"recent"`
	RecentSpan time.Duration `json:"recent_span"`

	ServedAgo  *time.Duration `json:"served_ago,omitempty"` // nil if no request was served
	Rejections []Rejection    `json:"rejections,omitempty"`
}

// Counts are numbers of requests. Requests includes the others.
type Counts struct {
	Requests uint64 `json:"requests,omitempty"`
	Errors   uint64 `json:"errors,omitempty"`
	Rejected uint64 `json:"rejected,omitempty"`
}

func (c Counts) minus(earlier Counts) Counts {
	return Counts{c.Requests - earlier.Requests, c.Errors - earlier.Errors, c.Rejected - earlier.Rejected}
}

// Rejection is a series of requests that were rejected for one reason, without a long pause.
type Rejection struct {
	Reason   Reason        `json:"reason"`
	Count    uint64        `json:"count"`
	FirstAgo time.Duration `json:"first_ago"`
	LastAgo  time.Duration `json:"last_ago"`

	Credential // of the last request
}

// Credential names a certificate or a token.
type Credential struct {
	Serial string `json:"serial"`
	Token  bool   `json:"token,omitempty"`
}

// Encode returns the report as JSON. The result is never empty.
func (r Report) Encode() []byte {
	text, _ := json.Marshal(r) // no field can fail
	return text
}

// Decode returns the part of a report that is within the limits. It drops the reasons that only a
// newer release knows, and returns nil for an invalid report.
func Decode(text []byte) (r Report) {
	if len(text) > maxReportBytes || json.Unmarshal(text, &r) != nil {
		return nil
	}

	r = slices.DeleteFunc(r, func(u User) bool { return len(u.Name) > MaxNameBytes })
	r = slices.Clone(r[:min(len(r), MaxUsers)])
	for i := range r {
		valid := slices.DeleteFunc(r[i].Rejections, func(x Rejection) bool {
			return !slices.Contains(Reasons, x.Reason) || len(x.Serial) > MaxNameBytes
		})
		r[i].Rejections = slices.Clone(valid[:min(len(valid), len(Reasons))])
	}
	return r
}
