package region

import (
	"fmt"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/phrase"
)

// NotFound reports that this store has no peer of the region.
type NotFound struct{ Region uint64 }

func (e *NotFound) Error() string { return fmt.Sprintf("region %d: not found on this store", e.Region) }

// NotLeader reports that this peer cannot serve the request; Leader might.
type NotLeader struct {
	Region uint64
	Leader *metapb.Peer // nil if unknown
}

func (e *NotLeader) Error() string {
	return fmt.Sprintf("region %d: not leader (leader: %v)", e.Region, e.Leader)
}

// EpochNotMatch reports a request for another epoch of the region. Current lists the
// regions that this store knows in that range, the requested one first.
type EpochNotMatch struct {
	Region  uint64
	Asked   Epoch
	Current []*metapb.Region
}

func (e *EpochNotMatch) Error() string {
	if len(e.Current) == 0 {
		return fmt.Sprintf("region %d: epoch %d/%d does not match", e.Region, e.Asked.ConfVer, e.Asked.Version)
	}
	now := EpochOf(e.Current[0])
	return fmt.Sprintf("region %d: epoch %d/%d does not match %d/%d",
		e.Region, e.Asked.ConfVer, e.Asked.Version, now.ConfVer, now.Version)
}

// StoreNotMatch reports that the request was meant for another store.
type StoreNotMatch struct{ Asked, Actual uint64 }

func (e *StoreNotMatch) Error() string {
	return fmt.Sprintf("store %d: request is for store %d", e.Actual, e.Asked)
}

// PeerMismatch reports that the request was meant for another peer of the region.
type PeerMismatch struct{ Region, Asked, Actual uint64 }

func (e *PeerMismatch) Error() string {
	return fmt.Sprintf("region %d: request is for peer %d, this is peer %d", e.Region, e.Asked, e.Actual)
}

// KeyNotInRegion reports that a key of the request is outside the region although the
// epoch matched. The message omits the key.
type KeyNotInRegion struct {
	Key    []byte
	Region *metapb.Region
}

func (e *KeyNotInRegion) Error() string {
	return fmt.Sprintf("region %d: key is not in the region", e.Region.GetId())
}

// Busy reports that a limit was reached; nothing was proposed. Region is 0 for a limit
// of the whole store. RetryAfter is a hint.
type Busy struct {
	Region     uint64
	Reason     string
	RetryAfter time.Duration
}

func (e *Busy) Error() string {
	if e.Region == 0 {
		return "busy: " + e.Reason
	}
	return fmt.Sprintf("region %d: busy: %s", e.Region, e.Reason)
}

// DataNotReady reports that this peer's closed time is too early for a stale read. The
// leader can serve the read from current data.
type DataNotReady struct {
	Region, Peer uint64
	Closed       uint64 // the time up to which the peer serves stale reads; 0 if there is none
}

func (e *DataNotReady) Error() string {
	return fmt.Sprintf("region %d: peer %d cannot serve a stale read at this timestamp yet; read from the leader", e.Region, e.Peer)
}

// StaleCommand reports that the request certainly had no effect, because its term is
// over or its place in the log was taken by another term.
type StaleCommand struct{ Region, Term uint64 }

func (e *StaleCommand) Error() string {
	return fmt.Sprintf("region %d: stale command of term %d", e.Region, e.Term)
}

// EntryTooLarge reports that the request exceeds the limit for one log entry.
type EntryTooLarge struct {
	Region    uint64
	Size, Max uint64
}

func (e *EntryTooLarge) Error() string {
	return fmt.Sprintf("region %d: entry of %d bytes exceeds %d", e.Region, e.Size, e.Max)
}

// Undetermined reports that the request was proposed and its outcome is unknown; it may
// yet be applied.
type Undetermined struct {
	Region uint64
	Why    string
}

func (e *Undetermined) Error() string {
	return fmt.Sprintf("region %d: %s: %s", e.Region, phrase.Undetermined, e.Why)
}

// DiskFull reports that the store has too little space left to take a write; nothing was proposed.
type DiskFull struct{ Store uint64 }

func (e *DiskFull) Error() string { return fmt.Sprintf("store %d: %s", e.Store, phrase.DiskFull) }

// Stopping reports that this store is shutting down; nothing was proposed.
type Stopping struct{ Store uint64 }

func (e *Stopping) Error() string { return fmt.Sprintf("store %d: stopping", e.Store) }

// Merging reports that the region is closed, because it is about to become part of another one.
type Merging struct{ Region uint64 }

func (e *Merging) Error() string { return fmt.Sprintf("region %d: it is merging", e.Region) }

// Recovering reports that the region has permanently lost a majority of its replicas
// and is being recovered without them.
type Recovering struct{ Region uint64 }

func (e *Recovering) Error() string {
	return fmt.Sprintf("region %d: recovering from the loss of its majority", e.Region)
}

// Refused reports that an administrative command was rejected and had no effect.
type Refused struct {
	Region uint64
	Why    string
	Final  bool  // a retry cannot succeed unless the region changes
	Cause  error // may be nil
}

func (e *Refused) Unwrap() error { return e.Cause }

func (e *Refused) Error() string { return fmt.Sprintf("region %d: refused: %s", e.Region, e.Why) }
