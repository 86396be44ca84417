package extpb

// A store detects that its disk was restored from an older copy, and the scheduler distinguishes its
// replicas from other quarantined ones, by these fields:
//
//	store ── StoreHeartbeat: position of its Raft log ───► scheduler, which keeps the highest
//	store ◄── GetStore: that position, at the next start ── scheduler
//	store ── PeerReport: marked as an older copy ─────────► scheduler, for a recovery
//	store ── StoreReport: complete, and ever restored ────► scheduler, for a recovery

// SetPosition replaces the position, so that a descriptor does not grow with every heartbeat. It
// does not write to shared memory.
func (f *StoreFields) SetPosition(position uint64) {
	*f = without(*f, fieldStorePosition)
	f.AddPosition(position)
}

// SetPosition replaces the position. It does not write to shared memory.
func (f *StoreStatsFields) SetPosition(position uint64) { (*StoreFields)(f).SetPosition(position) }

// Replicas is what a store reports about all its replicas. The scheduler learns from it that older
// copies of disks have come back: its own, or those of a region's majority.
type Replicas struct {
	HighestID uint64   // of their regions, and of all peers of those
	Kept      []uint64 // the peers that have writes which their regions have lost
}

// AddReplicas adds r to a heartbeat.
func (f *StoreStatsFields) AddReplicas(r Replicas) {
	f.AddHighestID(r.HighestID)
	if len(r.Kept) > 0 {
		f.AddKeptPeers(r.Kept)
	}
}

// Replicas returns what AddReplicas has added.
func (f *StoreStatsFields) Replicas() Replicas {
	return Replicas{HighestID: f.HighestID(), Kept: f.KeptPeers().All()}
}

// ResetRound rises when the scheduler announces a reset of all watches, and again when it has
// carried it out. The response to a heartbeat has the current round, and the next heartbeat
// acknowledges it.
type ResetRound uint64

// Announced reports whether a reset is announced, and not yet carried out.
func (r ResetRound) Announced() bool { return r%2 == 1 }
