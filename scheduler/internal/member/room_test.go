package member

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnotherMembersAlarmIsClearedLateAndOnlyWithRoom(t *testing.T) {
	const self, other = 1, 2
	r := room{quota: 1000, least: 900, size: 940}
	require.False(t, r.tight())
	r.full = true
	require.True(t, r.tight(), "a compaction may make room")
	for range 2 * alarmChecks {
		require.Empty(t, r.disarms([]uint64{self, other}, self))
		require.False(t, r.tight(), "one compaction is enough")
	}

	r = room{quota: 1000, size: 100, full: true}
	require.Equal(t, []uint64{self}, r.disarms([]uint64{other, self}, self))
	var cleared []int
	for check := 2; check <= 2*(alarmChecks+1); check++ { // the other member raises it again
		if len(r.disarms([]uint64{other}, self)) > 0 {
			cleared = append(cleared, check)
		}
	}
	require.Equal(t, []int{alarmChecks + 1, 2 * (alarmChecks + 1)}, cleared)
}
