package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestTheAnswerToASplitNamesARejection(t *testing.T) {
	r, first, w, _ := newOperated(t, false)
	stores := newObedient(t, r, first)
	var answer admin.Processed
	w.call("POST", "/pd/api/v1/regions/split", map[string]any{"split_keys": []string{"63"}}, 200, &answer)
	require.Equal(t, 100, answer.Percent)
	stores.mu.Lock()
	stores.refuses = "it is empty"
	stores.mu.Unlock()
	w.call("POST", "/pd/api/v1/regions/split", map[string]any{"split_keys": []string{"6d", "63", "6d"}}, 200, &answer)
	require.Equal(t, 50, answer.Percent)
	require.Contains(t, answer.Why, "it is empty")
	require.False(t, answer.Pending)
}
