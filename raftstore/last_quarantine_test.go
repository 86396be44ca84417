package raftstore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAQuarantineIsReportedForAMinute(t *testing.T) {
	var last lastQuarantine
	at := time.Unix(1_800_000_000, 0)
	require.Zero(t, last.recent(at))
	last.note(7, at)
	require.EqualValues(t, 7, last.recent(at.Add(time.Minute)))
	require.Zero(t, last.recent(at.Add(61*time.Second)))
}
