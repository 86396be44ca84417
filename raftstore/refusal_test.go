package raftstore_test

import (
	"context"
	"errors"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/refusal"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A leader reports a rejected scheduler command and the reason at once, even if the region
// hibernates. It does not report a command for an older epoch or without a mark.
func TestTheSchedulerHearsWhyItsWishIsRefused(t *testing.T) {
	m := newSplitting(t, 3)
	m.adjust = func(o *raftstore.Options) {
		o.AdmitSplit = func(_ context.Context, keys [][]byte) error {
			if string(keys[0]) == "later" {
				return &region.Busy{Reason: "not known yet"}
			}
			return errors.New("this is no place for raw keys")
		}
	}
	m.boot()
	m.tick(3)
	n := m.nodes[0]
	whole := n.region()
	answerTo := func(wish *pdpb.RegionHeartbeatResponse) (heard *refusal.Refusal) {
		t.Helper()
		before := len(m.ids.regions)
		wish.RegionId, wish.TargetPeer = whole.Id, whole.Peers[0]
		if wish.RegionEpoch == nil {
			wish.RegionEpoch = whole.RegionEpoch
		}
		n.store.Instruct(wish)
		m.run()
		for _, report := range m.ids.regions[before:] {
			if r := refusal.Of(report); r != nil {
				require.Nil(t, heard, "once")
				require.Equal(t, whole.Id, report.Region.Id)
				heard = r
			}
		}
		return heard
	}
	marked := func(mark uint64, wish *pdpb.RegionHeartbeatResponse) *pdpb.RegionHeartbeatResponse {
		refusal.Mark(wish, mark)
		return wish
	}
	split := func(keys ...string) *pdpb.RegionHeartbeatResponse {
		s := &pdpb.SplitRegion{Policy: pdpb.CheckPolicy_APPROXIMATE}
		for _, k := range keys {
			s.Policy, s.Keys = pdpb.CheckPolicy_USEKEY, append(s.Keys, []byte(k))
		}
		return &pdpb.RegionHeartbeatResponse{SplitRegion: s}
	}
	change := func(kind eraftpb.ConfChangeType, p *metapb.Peer) *pdpb.RegionHeartbeatResponse {
		return &pdpb.RegionHeartbeatResponse{ChangePeer: &pdpb.ChangePeer{ChangeType: kind, Peer: p}}
	}

	require.Equal(t, &refusal.Refusal{Mark: 7, Why: "it has too few keys to split", Final: true}, answerTo(marked(7, split())))
	require.Equal(t, &refusal.Refusal{Mark: 8, Why: "it begins at that key already", Final: true}, answerTo(marked(8, split(""))))
	require.Equal(t, &refusal.Refusal{Mark: 8, Why: "this is no place for raw keys", Final: true}, answerTo(marked(8, split("k"))))
	require.Equal(t, &refusal.Refusal{Mark: 8, Why: "busy: not known yet"}, answerTo(marked(8, split("later"))))
	require.Nil(t, answerTo(split()), "without a mark")
	stale := marked(9, split())
	stale.RegionEpoch = &metapb.RegionEpoch{ConfVer: 9, Version: 9}
	require.Nil(t, answerTo(stale))

	merge := answerTo(marked(10, &pdpb.RegionHeartbeatResponse{Merge: &pdpb.Merge{Target: &metapb.Region{Id: 99, RegionEpoch: whole.RegionEpoch}}}))
	require.Equal(t, &refusal.Refusal{Mark: 10, Why: "the merge target is not adjacent", Final: true}, merge)
	leaves := answerTo(marked(11, change(eraftpb.ConfChangeType_RemoveNode, whole.Peers[0])))
	require.True(t, leaves.Final)
	require.Contains(t, leaves.Why, "transfer leadership first")

	// These may pass.
	early := answerTo(marked(12, change(eraftpb.ConfChangeType_AddNode, &metapb.Peer{Id: 900, StoreId: 4})))
	require.False(t, early.Final, "a learner that has nothing yet")
	require.Contains(t, early.Why, "not ready to vote")
	require.Equal(t, 3, len(n.region().Peers), "nothing has changed")
}
