package peer

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore/region"
)

func peerIn(s state) *Peer {
	return &Peer{state: s, region: &metapb.Region{Id: 10}, self: &metapb.Peer{Id: 101}}
}

type answers []error

func (a *answers) Answer(err error)              { *a = append(*a, err) }
func (a *answers) AnswerRead(_ *View, err error) { a.Answer(err) }

func TestAnInactivePeerAnswersEveryRequestOnce(t *testing.T) {
	for s, want := range [...]error{
		quarantined: &region.NotLeader{Region: 10},
		merged:      &region.Merging{Region: 10},
		removed:     &region.NotFound{Region: 10},
		destroying:  &region.NotFound{Region: 10},
	} {
		s, a := state(s), new(answers)
		if s == active {
			continue
		}
		for _, m := range []Msg{&Propose{Reply: a}, &ProposeAdmin{Reply: a}, &Read{Reply: a}, &ForceLead{Reply: a}, &Discard{Reply: a}} {
			peerIn(s).Handle(m, &Output{})
		}
		discard := want
		if s == quarantined {
			discard = &NotKept{Region: 10}
		}
		require.Equal(t, answers{want, want, want, want, discard}, *a, s.String())
	}
}

func TestAMergedOrRemovedPeerNeverReturns(t *testing.T) {
	for _, from := range []state{merged, removed, destroying} {
		for _, to := range []state{active, quarantined, merged, removed} {
			require.Panics(t, func() { peerIn(from).become(to) }, "%v to %v", from, to)
		}
	}
}

func TestAnInactivePeerReleasesTheSnapshotThatItDrops(t *testing.T) {
	snapshot := RaftMessage{Message: &raft_serverpb.RaftMessage{Message: &eraftpb.Message{MsgType: eraftpb.MessageType_MsgSnapshot}}}
	for _, s := range []state{quarantined, merged, removed, destroying} {
		out := &Output{}
		peerIn(s).Handle(snapshot, out)
		require.Equal(t, []Task{&ReleaseSnapshot{Region: 10}}, out.Tasks, s.String())
	}
}
