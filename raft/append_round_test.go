package raft_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raft/rafttest"
)

func electFirstOfThree(t *testing.T) (*rafttest.Group, *rafttest.Member) {
	conf := eraftpb.ConfState{Voters: []uint64{1, 2, 3}}
	g, err := rafttest.NewGroup(conf, 1, nil)
	require.NoError(t, err)
	g.Member(1).Node.Campaign()
	require.NoError(t, g.Settle())
	return g, g.Member(1)
}

// sendEntry proposes an entry, and returns the round that it carries.
func sendEntry(t *testing.T, g *rafttest.Group, leader *rafttest.Member) uint64 {
	_, _, err := leader.Node.Propose([]byte("x"), nil)
	require.NoError(t, err)
	leader.Node.OfferRound()
	return g.Ready(leader).SentRound
}

// deliverFlight delivers the messages that are on their way, and leaves the responses on theirs.
func deliverFlight(g *rafttest.Group) {
	flight := g.Flight
	g.Flight = nil
	for _, m := range flight {
		g.Deliver(m)
		g.Ready(g.Member(m.To))
	}
}

func TestAnOlderAcknowledgementConfirmsNoRound(t *testing.T) {
	g, leader := electFirstOfThree(t)
	sendEntry(t, g, leader)
	deliverFlight(g)

	g.Tick(leader)
	leader.Node.OfferRound()
	require.Zero(t, g.Ready(leader).SentRound, "an entry that has been sent carries no round")
	round := sendEntry(t, g, leader)

	deliverFlight(g)
	require.Less(t, g.Ready(leader).ConfirmedRound, round)
	deliverFlight(g)
	require.Equal(t, round, g.Ready(leader).ConfirmedRound)
}

func TestOnlyHeartbeatsCarryRoundsAfterAFailedTransfer(t *testing.T) {
	g, leader := electFirstOfThree(t)
	g.Isolate(3)
	require.NoError(t, leader.Node.TransferLeader(3))
	for range rafttest.Config(1, 1).ElectionTicks {
		g.Tick(leader)
		require.NoError(t, g.Settle())
	}

	g.Heal()
	require.Zero(t, sendEntry(t, g, leader))
}
