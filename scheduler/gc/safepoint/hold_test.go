package safepoint_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

func TestOnlyAStoredHoldMayHaveAnInvisibleCharacter(t *testing.T) {
	stored := safepoint.Hold{Kind: safepoint.Barrier, Name: "old\u202e"}
	s := safepoint.State{Holds: []safepoint.Hold{stored}}
	for name, valid := range map[string]bool{
		"br-5c1f-4e0a": true, "ticdc-default-7720682323750397883": true, "sauvegarde d'été": true, stored.Name: true,
		"new\u202e": false, "new\u200b": false, "\x1b[2J": false, "\u009b2J": false,
	} {
		_, err := s.SetHold(1, safepoint.Hold{Kind: safepoint.Barrier, Name: name}, time.Hour)
		require.Equal(t, valid, err == nil, "%q: %v", name, err)
	}
	released, err := s.Release(stored.Kind, stored.Name)
	require.NoError(t, err)
	require.NotNil(t, released)
}
