// Package standby defines the requests with which the commands of flotilla standby change the role
// and the position of a cluster. scheduler/internal/standby serves them, and package backup sends them.
package standby

import (
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/phrase"
)

// Route is the scheduler's route for a Request. Only an administrator may send one.
const Route = "/pd/api/v1/flotilla/standby"

const (
	// ReportInterval is the time between two reports of a follower.
	ReportInterval = time.Second

	// TakeoverAfter is how long a follower must be silent before another one may take its place.
	TakeoverAfter = 5 * time.Second
)

// Action says what a Request does. Every action can be repeated.
type Action string

// The actions of an operator's commands.
const (
	Demote   Action = "demote"   // stop serving
	Finalize Action = "finalize" // record that the writes of a demoted cluster have ended
	Resume   Action = "resume"   // serve again after Demote
	Reload   Action = "reload"   // permit the follower to replace all keys
	Promote  Action = "promote"  // let the follower begin no further step
	CallOff  Action = "call-off" // undo Promote, unless the promotion is sealed
	Yield    Action = "yield"    // record the promotion of another cluster, and stop serving if that has taken this one's place
)

// The actions of a follower. All but Acquire fail with ErrSuperseded if another has taken its place.
const (
	Acquire Action = "acquire" // become the follower
	Report  Action = "report"  // show that the follower is alive
	Release Action = "release" // let another follower take over at once
	Begin   Action = "begin"   // record a position before any key is written
	Mirror  Action = "mirror"  // take over the keyspaces and grants of that position
	Commit  Action = "commit"  // record that the cluster has all keys of a position
	Seal    Action = "seal"    // record that a promotion changes rows from now on
	Open    Action = "open"    // end a promotion
)

// Observe is the report of a follower that is not in charge. It changes no catalog, and does not show
// that the follower in charge is alive.
const Observe Action = "observe"

// Observation is the result of one look at the URL.
type Observation struct {
	Ago time.Duration `json:"ago,omitempty"` // since the look began

	// Idle means that the follower is a service, and has nothing to follow. Checked means that it has
	// read all promotions at the URL, and has sent Yield if that is needed.
	Idle    bool `json:"idle,omitempty"`
	Checked bool `json:"checked,omitempty"`

	// Unused means that the cluster is empty, and becomes a standby when the follower can load a backup.
	Unused bool `json:"unused,omitempty"`

	// These describe the newest whole layer during a promotion. See admin.StandbyLayer.
	End   uint64 `json:"end,omitempty"`
	Final uint64 `json:"final,omitempty"`
}

// Request is the body of a request to Route.
type Request struct {
	Action Action `json:"action"`

	// These identify the follower. A promotion acts as the last follower, and has precedence.
	Follower  uint64 `json:"follower,omitempty"`
	Promotion bool   `json:"promotion,omitempty"`
	Host      string `json:"host,omitempty"`
	Location  string `json:"location,omitempty"`

	// Problem says in a report why the follower cannot advance.
	Problem string `json:"problem,omitempty"`

	// CurrentAgo says in a report how long ago the follower last found that the URL has nothing new. It
	// is 0 if the follower never has.
	CurrentAgo time.Duration `json:"current_ago,omitempty"`

	// Planned is ignored. The commands of 0.6.0 send it, and the scheduler rejects unknown fields.
	Planned bool `json:"planned,omitempty"`

	// Rehearsal is for Promote and Open. See keyspace.Standby.
	Rehearsal bool `json:"rehearsal,omitempty"`

	// Observation is for Observe.
	Observation Observation `json:"observation,omitzero"`

	// These are for Yield. Withdrawn means that the promoted cluster has become a standby again.
	Successor keyspace.Promotion `json:"successor,omitzero"`
	Withdrawn bool               `json:"withdrawn,omitempty"`

	// Force lets Resume take the place of a successor.
	Force bool `json:"force,omitempty"`

	// Empty says in a reload that the cluster has no keys, so a backup of any age will do.
	Empty bool `json:"empty,omitempty"`

	// Position is for Begin, Mirror and Commit. For Finalize, its field At is Since of the demotion.
	Position keyspace.Position `json:"position,omitzero"`

	// Catalog and RawKeyspaces are the source's, for Begin and Mirror.
	Catalog      *keyspace.Catalog `json:"catalog,omitempty"`
	RawKeyspaces []string          `json:"raw_keyspaces,omitempty"`
}

// Response is the response to a Request.
type Response struct {
	// Waits says what the keyspaces still lack after Mirror, which the follower then repeats.
	Waits string `json:"waits,omitempty"`

	// Unconfirmed lists the stores that are not known to enforce the role after Demote, Yield, Resume or Open.
	Unconfirmed []uint64 `json:"unconfirmed,omitempty"`
}

// The errors that a follower recognizes.
var (
	ErrSuperseded = &Rejection{Reason: "superseded", Text: phrase.FollowerSuperseded}
	ErrOccupied   = &Rejection{Reason: "occupied", Text: phrase.FollowerRunning}
	ErrPromoting  = &Rejection{Reason: "promoting", Text: phrase.BeingPromoted}
)

// Rejection is an error of a Request on which the follower acts. Its reason travels in the field of
// that name in admin.Error.
type Rejection struct{ Reason, Text string }

func (e *Rejection) Error() string { return e.Text }

// Code returns "failed_precondition".
func (e *Rejection) Code() string { return errcode.FailedPrecondition }

// Is reports whether target is a Rejection with the same reason.
func (e *Rejection) Is(target error) bool {
	other, ok := target.(*Rejection)
	return ok && other.Reason == e.Reason
}

// ParseRejection returns the Rejection in a scheduler's response, or nil. A scheduler of 0.6.0 sends
// no reason, so only the text shows its rejections.
func ParseRejection(reason, text string) *Rejection {
	for _, known := range []*Rejection{ErrSuperseded, ErrOccupied, ErrPromoting} {
		if reason == known.Reason || reason == "" && strings.Contains(text, known.Text) {
			return &Rejection{Reason: known.Reason, Text: text}
		}
	}
	return nil
}
