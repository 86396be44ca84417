package server_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/kind"
)

func TestEveryMemberNotesTheLevel(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	marked := fmt.Sprintf("flotilla scheduler, format %d\n", kind.Level+1)
	members := three(t)
	_, endpoints := startAll(t, members)
	c := undecided(t, endpoints...)
	got, err := c.RaiseLevel(t.Context(), kind.Level)
	require.NoError(t, err)
	require.EqualValues(t, kind.Level, got)
	for _, m := range members {
		wait.Until(t, "the directory is marked", func() bool { return ident(t, m.DataDir) == marked })
	}
	_, err = newStore(t, c, "")
	require.ErrorContains(t, err, "its release has feature level 0")
	require.Equal(t, kind.Undecided, kindOf(t, c), "a store that is refused decides nothing")
}
