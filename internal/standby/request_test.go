package standby

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheReasonOfARejectionPrecedesItsText(t *testing.T) {
	require.ErrorIs(t, ParseRejection("occupied", "other words"), ErrOccupied)
	require.NotErrorIs(t, ParseRejection("occupied", ErrPromoting.Text), ErrPromoting)
	require.Nil(t, ParseRejection("a reason of a later release", ErrPromoting.Text))

	require.ErrorIs(t, ParseRejection("", "the standby is being promoted"), ErrPromoting, "as 0.6.0 sends it")
	require.Nil(t, ParseRejection("", "other words"))
}
