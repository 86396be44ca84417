package promotion

import (
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// Options are the operator's choices for one run.
type Options struct {
	Planned   bool
	Rehearsal bool

	// Demotion is the timestamp that flotilla standby demote has printed, or 0. It needs Planned, and
	// rules out the layers of earlier demotions. That demotion may itself have been cancelled.
	Demotion uint64

	// ClockDifference is how far the source's clock may be ahead. It must be positive.
	ClockDifference time.Duration

	// AllowFuture skips the wait for a moment of the source that is in the standby's future. With
	// Demotion, it also keeps a planned run from judging layers by the clocks.
	AllowFuture bool

	// Patience is how long a planned run waits for a layer, besides ClockDifference.
	Patience time.Duration
}

// View is what a run sees before a decision.
type View struct {
	Elapsed   time.Duration // since the run began, by a clock that is never set
	Date      time.Time     // of the standby's hosts
	Timestamp uint64        // a new one; timestamps stand still while they are ahead of the date

	Standby  keyspace.Standby
	InCharge bool // the run is the cluster's follower

	// Backups is nil for a run without a URL, which has to rely on Follower.
	Backups  *Backups
	Follower Follower
}

// Backups is what the run has found at its URL.
type Backups struct {
	End      keyspace.Position // the last position that the standby can reach, or its present one
	Final    uint64            // see Layer; for End
	Obstacle string            // why the later layers are out of reach, or "" if there are none
}

// Follower is what the scheduler knows of flotilla standby follow.
type Follower struct {
	Silent  time.Duration // since its last report
	Problem string

	// Current is how long ago it last found that the URL has nothing new, or nil if it never has.
	Current *time.Duration

	// Newest is the last layer that it has seen while a promotion kept it from applying any.
	Newest Layer
}

// Layer describes the source at the end of a layer. Its times are timestamps of the source.
type Layer struct {
	At    uint64
	Final uint64 // a time after the last write, if the source was demoted then; otherwise 0
}

// Action is the kind of a Step. The package comment describes the actions.
type Action int

// The actions. All but Wait and Done must have succeeded before the next call of Run.Next.
const (
	Wait Action = iota
	CallOff
	Ask
	Begin
	Acquire
	Apply
	Seal
	Restart
	Open
	Done // the cluster serves, although this run has not opened it
)

// Step is a decision of a run.
type Step struct {
	Action Action

	// Note tells the operator about a Wait. It is empty if that has been done.
	Note string

	// Goal is the position that the standby will serve, and Warnings say what it will lack.
	Goal     keyspace.Position
	Warnings []string

	// Ahead is for Restart. It says how far the source's timestamps may still exceed the standby's.
	Ahead time.Duration
}

// position returns the position at which the standby is consistent next.
func (v *View) position() keyspace.Position {
	if v.Standby.Next.IsSet() {
		return v.Standby.Next
	}
	return v.Standby.Reached
}

// newest returns the last layer of which the run knows.
func (v *View) newest() Layer {
	own := v.position()
	newest := Layer{At: own.At}
	if own.Final {
		newest.Final = own.At
	}

	seen := v.Follower.Newest
	if v.Backups != nil {
		seen = Layer{v.Backups.End.At, v.Backups.Final}
	}
	if seen.At > newest.At {
		return seen
	}
	return newest
}

// lastWriteIn reports whether a position has all that the source had written by the end of l.
func (l Layer) lastWriteIn(p keyspace.Position) bool {
	return l.At <= p.At || l.Final != 0 && l.Final <= p.At
}
