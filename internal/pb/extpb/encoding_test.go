package extpb

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
)

func TestAccessorsDoNotAllocate(t *testing.T) {
	buffer, records := make([]byte, 0, 64), []byte("records")
	correct := true
	allocations := testing.AllocsPerRun(100, func() {
		// The messages must stay on the stack, too.
		c := kvrpcpb.Context{XXX_unrecognized: buffer}
		Context(&c).AddKeyspace(7)
		correct = correct && Context(&c).Keyspace() == 7 && !Context(&c).HasKeyspaceIdentity()

		frame := tikvpb.BatchRaftMessage{XXX_unrecognized: buffer}
		BatchRaftMessage(&frame).AddRecords(records)
		correct = correct && len(BatchRaftMessage(&frame).Records()) == len(records)

		var put kvrpcpb.RawBatchPutRequest
		correct = correct && RawBatchPutRequest(&put).Expiries().Exactly(1000) == nil
	})
	require.True(t, correct)
	require.Zero(t, allocations)
}

func TestAMissingMessageHasNoFields(t *testing.T) {
	require.False(t, Context(nil).HasKeyspace())
	require.Zero(t, StoreStats(nil).Replicas())
	require.Zero(t, GetMembersResponse(nil).Vitals())
	require.Zero(t, SettingsOf(Store(nil)))
}

func TestChangesOfACopyLeaveTheOriginalAlone(t *testing.T) {
	for name, change := range map[string]func(*StoreFields){
		"Unshare":        func(f *StoreFields) { Unshare(f).AddLevel(2) },
		"SetStaged":      func(f *StoreFields) { f.SetStaged(true) },
		"SetPosition":    func(f *StoreFields) { f.SetPosition(2) },
		"RemoveSettings": (*StoreFields).RemoveSettings,
	} {
		memory := make([]byte, 64)
		original := metapb.Store{XXX_unrecognized: memory[:0]}
		Store(&original).AddSettingsRevision(1)
		Store(&original).AddPosition(1)
		before := string(memory)

		changed := original
		change(Store(&changed))
		require.NotEqual(t, original, changed, name)
		require.Equal(t, before, string(memory), name)
	}
}
