package mailbox

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/raftframe"
)

var (
	persisted = peer.Persisted{Number: 1}
	applied   = &peer.Applied{}
	accepted  = peer.Compact{Message: &raftframe.Message{}}
)

func TestRoutineMessagesWaitForAnother(t *testing.T) {
	var b Box
	require.False(t, b.LetWait(peer.RoutineOf(persisted)))
	require.Equal(t, Delivered, b.Put(persisted, false, 10))
	require.Equal(t, Due, b.Put(applied, false, 10))
	require.Equal(t, Delivered, b.Put(applied, false, 10))
	require.Empty(t, b.TakeWaiting(nil), "they belong to the round for which the peer is scheduled")
	require.Equal(t, []peer.Msg{persisted, applied, applied}, b.Take(nil))

	require.Equal(t, Delivered, b.Put(persisted, false, 10))
	require.Equal(t, []peer.Msg{persisted}, b.TakeWaiting(nil))
	require.False(t, b.LetWait(0), "nothing is left")
}

// A message may arrive during the round in which the peer begins to wait for it.
func TestAMessageThatCanNoLongerWaitSchedulesThePeer(t *testing.T) {
	var b Box
	b.LetWait(peer.RoutineOf(applied))
	require.Equal(t, Delivered, b.Put(applied, false, 10))
	require.False(t, b.LetWait(peer.RoutineOf(applied)|peer.RoutineOf(persisted)))
	require.True(t, b.LetWait(peer.RoutineOf(persisted)))
	require.False(t, b.LetWait(0), "it is scheduled already")
}

func TestWaitingMessagesDoNotFillTheMailbox(t *testing.T) {
	var b Box
	b.LetWait(peer.RoutineOf(accepted))
	for _, want := range []Delivery{Delivered, Due, Delivered, Delivered, Dropped} {
		require.Equal(t, want, b.Put(accepted, true, 4))
	}
	require.Len(t, b.Close(), 4)
	require.Equal(t, Refused, b.Put(applied, false, 4))
	require.False(t, b.LetWait(0))
}
