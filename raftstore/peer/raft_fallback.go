package peer

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
)

// errUnsupported rejects a request that needs an optional interface.
var errUnsupported = errors.New("this store's Raft implementation does not support the operation")

// abilities are the options whose absence the peer must know in advance.
type abilities struct{ merge, force, transfer bool }

func abilitiesOf(r Raft) (can abilities) {
	_, can.merge = r.(Merger)
	_, can.force = r.(ForceLeader)
	_, can.transfer = r.(Transferrer)
	return can
}

// awaitsElection reports whether this leader has damaged rows and cannot transfer its
// leadership. Its Raft then gets no ticks, so heartbeats stop and the followers elect
// another leader.
func (p *Peer) awaitsElection() bool { return !p.can.transfer && p.damaged != "" && p.leads() }

// withFallbacks returns r with a fallback for each optional interface that it lacks.
func withFallbacks(r Raft) fullRaft {
	if full, ok := r.(fullRaft); ok {
		return full
	}
	f := &fallback{Raft: r}
	return &struct {
		Raft
		Inspector
		ReplicaReader
		Leaser
		Sleeper
		Transferrer
		ForceLeader
		Merger
		Campaigner
		HintTaker
	}{
		f,
		nativeOr[Inspector](r, f),
		nativeOr[ReplicaReader](r, f),
		nativeOr[Leaser](r, f),
		nativeOr[Sleeper](r, f),
		nativeOr[Transferrer](r, f),
		nativeOr[ForceLeader](r, f),
		nativeOr[Merger](r, f),
		nativeOr[Campaigner](r, f),
		nativeOr[HintTaker](r, f),
	}
}

func nativeOr[T any](r Raft, substitute T) T {
	if native, ok := r.(T); ok {
		return native
	}
	return substitute
}

// fallback implements every optional interface with the required methods.
type fallback struct {
	Raft
	next      *raft.Ready       // taken by HasReady, and not yet returned by Ready
	hard      eraftpb.HardState // as of the last Ready
	confirmed uint64            // ConfirmedRound of the last Ready
	reads     []loggedRead
}

// loggedRead is a batch of reads that waits for its empty entry to commit.
type loggedRead struct {
	ctx         []byte
	index, term uint64
}

// HasReady takes a Ready and holds it unless it is empty. If it reports true, the
// next call must be Ready.
func (f *fallback) HasReady() bool {
	rd := f.Raft.Ready()
	if rd.MustSync || rd.HardState != nil || rd.Role != nil || rd.Err != nil ||
		rd.SentRound != 0 || rd.ConfirmedRound != f.confirmed ||
		len(rd.Messages)+len(rd.MessagesAfterSync)+len(rd.Committed)+len(rd.Reads) > 0 {
		f.next = &rd
	}
	return f.next != nil
}

// Ready also confirms the reads whose entry is committed. It drops reads whose entry
// was replaced: the peer rejects them when it loses leadership.
func (f *fallback) Ready() (rd raft.Ready) {
	if f.next != nil {
		rd, f.next = *f.next, nil
	} else {
		rd = f.Raft.Ready()
	}
	if rd.HardState != nil {
		f.hard = *rd.HardState
	}
	f.confirmed = rd.ConfirmedRound
	for _, e := range rd.Committed {
		f.reads = slices.DeleteFunc(f.reads, func(r loggedRead) bool {
			if r.index == e.Index && r.term == e.Term {
				rd.Reads = append(rd.Reads, raft.ReadState{Context: r.ctx, Index: r.index})
			}
			return r.index <= e.Index
		})
	}
	return rd
}

// FollowerRead works on a leader only. An entry that is proposed after a read began,
// and commits, follows every write that was acknowledged before the read.
func (f *fallback) FollowerRead(ctx []byte) error {
	if r, ok := f.Raft.(IndexReader); ok {
		return r.ReadIndex(ctx)
	}
	index, term, err := f.Propose(nil, nil)
	if err == nil {
		f.reads = append(f.reads, loggedRead{ctx, index, term})
	}
	return err
}

func (f *fallback) MinMatch() uint64 {
	s := f.Status()
	if s.Role != raft.Leader {
		return 0
	}
	lowest := s.Durable
	for _, m := range s.Progress {
		lowest = min(lowest, m.Match)
	}
	return lowest
}

func (f *fallback) Role() raft.Role              { return f.Status().Role }
func (f *fallback) Term() uint64                 { return f.Status().Term }
func (f *fallback) Leader() uint64               { return f.Status().Leader }
func (f *fallback) Committed() uint64            { return f.Status().Committed }
func (f *fallback) HardState() eraftpb.HardState { return f.hard }

func (*fallback) TransferLeader(uint64) error                 { return errUnsupported }
func (*fallback) ForceLead([]uint64) error                    { return errUnsupported }
func (*fallback) Learn(_, _ uint64, _ []*eraftpb.Entry) error { return errUnsupported }

func (*fallback) UncommittedBytes() uint64                  { return 0 }
func (*fallback) GrantsLeases() bool                        { return false }
func (*fallback) Quiesce(...uint64) bool                    { return false }
func (*fallback) Quiesced() bool                            { return false }
func (*fallback) QuiescentLease(func(uint64) uint64) uint64 { return 0 }
func (*fallback) Wake()                                     {}
func (*fallback) Campaign()                                 {}
func (*fallback) Announce()                                 {}
func (*fallback) ReportUnreachable(uint64)                  {}
