package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-semver/semver"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/storefacts"
)

// DefaultVersion is assumed for a store that reports no version. Clients choose their
// protocol by a store's version.
const DefaultVersion = "8.1.0"

// How long a store must be silent to count as disconnected or down.
const (
	DisconnectedAfter = 20 * time.Second
	DownAfter         = 30 * time.Minute
)

// Health classifies a store by the age of its last heartbeat.
type Health string

// The values of Health.
const (
	Up           Health = "Up"
	Disconnected Health = "Disconnected"
	Down         Health = "Down"
	Tombstone    Health = "Tombstone"
)

// Store is one registered store. It is immutable.
type Store struct {
	Meta  *metapb.Store
	Stats *pdpb.StoreStats // nil before the first heartbeat
	Seen  time.Time        // registration, newest heartbeat, or the beginning of this term

	// Silent is when the store failed to answer a probe, if it has shown no sign of life since.
	Silent time.Time

	// FailsProbes means that the last probe failed. Unlike Silent, a heartbeat does not reset it.
	FailsProbes bool

	// Damaged holds the ids of the current peers that the store reported as damaged.
	Damaged []uint64

	// Led is how many regions the store led at its last heartbeat. If it leads fewer now, it may
	// have died since.
	Led int

	// Unreachable holds the ids of the stores with which this one could not exchange messages at its
	// last heartbeat, in ascending order. Some of them may be down.
	Unreachable []uint64

	reachChanged     time.Time // when Unreachable last changed
	withoutScheduler time.Time // when another store last reported that this one cannot reach the scheduler

	reported    Tally // its replicas at its last heartbeat
	hasReported bool

	written int64 // Meta.LastHeartbeat as it is in storage
}

// Health returns the store's health at the given time.
func (s *Store) Health(now time.Time) Health {
	switch silent := now.Sub(s.Seen); {
	case s.Removed():
		return Tombstone
	case silent > DownAfter:
		return Down
	case silent > DisconnectedAfter:
		return Disconnected
	}
	return Up
}

// slowScore is the lowest score of a slow store. Clients use the same threshold.
const slowScore = 80

// Slow reports whether the store's slow score is high.
func (s *Store) Slow() bool { return s.Stats.GetSlowScore() >= slowScore }

// Facts returns what the store's last heartbeat said about its configuration.
func (s *Store) Facts() storefacts.Facts {
	if s.Stats == nil {
		return storefacts.Facts{}
	}
	return storefacts.Of(*extpb.StoreStats(s.Stats))
}

// Registered reports whether the store has registered an address.
func (s *Store) Registered() bool { return s.Meta.Address != "" }

// Removed reports whether the store was removed permanently.
func (s *Store) Removed() bool {
	return s.Meta.State == metapb.StoreState_Tombstone || s.Meta.NodeState == metapb.NodeState_Removed
}

// Leaving reports whether the store is being removed.
func (s *Store) Leaving() bool {
	return s.Meta.State == metapb.StoreState_Offline || s.Meta.NodeState == metapb.NodeState_Removing
}

// registered returns the descriptor to keep after a registration: the store's own, merged
// with the fields that the scheduler maintains.
func registered(sent *metapb.Store, known *Store) (*metapb.Store, error) {
	if err := checkRegistration(sent); err != nil {
		return nil, err
	}
	m := *sent
	m.State, m.NodeState, m.PhysicallyDestroyed = metapb.StoreState_Up, metapb.NodeState_Serving, false
	m.LastHeartbeat = 0
	if m.Version == "" {
		m.Version = DefaultVersion
	}
	m.Labels = slices.Clone(sent.Labels)
	if known != nil {
		m.State, m.NodeState = known.Meta.State, known.Meta.NodeState
		m.LastHeartbeat = known.Meta.LastHeartbeat
		m.Labels = mergeLabels(known.Meta.Labels, sent.Labels)
		raisePosition(&m, extpb.Store(known.Meta).Position())
		if known.Registered() && !known.Staged() { // a store that was admitted stays so
			extpb.Store(&m).SetStaged(false)
		}
	}
	return &m, nil
}

func checkRegistration(s *metapb.Store) error {
	bad := func(format string, args ...any) error {
		return &BadStore{Store: s.GetId(), Why: fmt.Sprintf(format, args...)}
	}
	switch {
	case s == nil:
		return bad("descriptor is missing")
	case s.Id == 0:
		return bad("id is 0")
	case slices.Contains(s.Labels, nil):
		return bad("a label is missing")
	case s.Size() > maxDescriptorBytes:
		return bad("descriptor is too large")
	case s.Address == "":
		return bad("address is empty")
	case s.State == metapb.StoreState_Tombstone || s.NodeState == metapb.NodeState_Removed:
		return bad("registers as removed")
	}
	if s.Version != "" {
		if _, err := semver.NewVersion(strings.TrimPrefix(s.Version, "v")); err != nil {
			return bad("version %q is not of the form 8.1.0", s.Version)
		}
	}
	return checkLabels(s.Id, s.Labels)
}

// addresses returns the store's client and peer addresses.
func addresses(s *metapb.Store) []string {
	if s.PeerAddress == "" {
		return []string{s.Address}
	}
	return []string{s.Address, s.PeerAddress}
}

// sharesAddress reports whether two stores have an address in common.
func sharesAddress(a, b *metapb.Store) bool {
	for _, x := range addresses(a) {
		if slices.Contains(addresses(b), x) {
			return true
		}
	}
	return false
}
