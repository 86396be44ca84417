package raft

import (
	"math/rand/v2"

	"github.com/pkg/errors"
)

// Config holds a node's settings. The zero value of a byte limit is no limit.
type Config struct {
	// ID is this peer. Ids are never reused within a group.
	ID uint64

	// ElectionTicks is the shortest election time-out: for that long after the last message
	// from a leader this node grants no vote. Each wait is drawn from [ElectionTicks,
	// ElectionTicksMax), so that candidates seldom collide.
	ElectionTicks, ElectionTicksMax int

	// HeartbeatTicks is how often a leader proves that it lives.
	HeartbeatTicks int

	// PreVote asks whether an election could be won before the term is raised, so
	// that a node which was cut off does not depose a healthy leader on its return.
	PreVote bool

	// CheckQuorum makes a leader step down when it has not heard a quorum for
	// ElectionTicks.
	CheckQuorum bool

	// MaxMessageBytes bounds the entries of one append; a larger entry travels alone.
	MaxMessageBytes uint64

	// MaxInflightMessages and MaxInflightBytes bound the appends to one member
	// that are not answered yet.
	MaxInflightMessages int
	MaxInflightBytes    uint64

	// MaxUncommittedBytes bounds the data of entries this leader has proposed and
	// not seen committed. One proposal is always taken.
	MaxUncommittedBytes uint64

	// MaxCommittedBytes bounds Ready.Committed, and pauses it while that much has been
	// delivered and is not applied.
	MaxCommittedBytes uint64

	// ApplyUnpersisted lets a leader deliver committed entries that a quorum of others has
	// but its own disk does not yet. A jitter of its disk then costs no latency, but after a
	// crash the applied state may be ahead of the log, which the caller has to know how to
	// mend. Without it, on any node, an entry is durable in its own log before it is
	// delivered.
	ApplyUnpersisted bool

	// ProposeWhileForced lets a forced leader take normal entries too. The caller must then keep its
	// clients' writes out, because their quorum is not one of the group.
	ProposeWhileForced bool

	// Applied is the state machine's applied index at the start.
	Applied uint64

	// Restarted is true if this peer may have voted, or supported a lease that still runs,
	// before this start. The node then neither votes nor campaigns for one election time-out.
	// A group of one voter is exempt.
	Restarted bool

	// UsedTerm is the highest term that the group may have used before this start. The node's
	// first election, other than by transfer, uses a later term. A majority restored from
	// older disks would otherwise reuse terms, and write different entries with the same
	// index and term, which hides the fork (Forked).
	UsedTerm uint64

	// Priority prefers this node among nodes with an equal log: it rejects its vote to one of
	// a lower priority, and stands itself.
	Priority int64

	// Rand draws the time-outs and the nonce of follower reads. It must yield different
	// numbers after a restart.
	Rand *rand.Rand
}

// Validate returns an error if the config is invalid.
func (c *Config) Validate() error {
	switch {
	case c.ID == 0:
		return errors.New("id is 0")
	case c.HeartbeatTicks <= 0:
		return errors.Errorf("heartbeat of %d ticks", c.HeartbeatTicks)
	case c.ElectionTicks <= c.HeartbeatTicks:
		return errors.Errorf("election time-out of %d ticks does not exceed the heartbeat of %d",
			c.ElectionTicks, c.HeartbeatTicks)
	case c.ElectionTicksMax <= c.ElectionTicks:
		return errors.Errorf("election time-outs from %d to below %d ticks are an empty range",
			c.ElectionTicks, c.ElectionTicksMax)
	case c.MaxInflightMessages <= 0:
		return errors.Errorf("window of %d messages", c.MaxInflightMessages)
	case c.Rand == nil:
		return errors.New("no random source")
	}
	return nil
}

// limit makes the zero value of a byte limit the largest number.
func limit(bytes uint64) uint64 {
	if bytes == 0 {
		return noLimit
	}
	return bytes
}
