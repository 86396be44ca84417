package command

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestOnlyATerminalHasADefaultLimit(t *testing.T) {
	c, terminal, pipe := new(cobra.Command), &Console{outIsTerminal: true}, new(Console)
	limit := c.Flags().Int("limit", 100, "")
	require.Equal(t, 100, terminal.Limit(c, *limit))
	require.Zero(t, pipe.Limit(c, *limit))

	require.NoError(t, c.Flags().Set("limit", "100"))
	require.Equal(t, 100, pipe.Limit(c, *limit))
}
