package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The file has an example of every finding. The scheduler's own test keeps it up to date.
func TestTheCommandsOfFindingsParse(t *testing.T) {
	text, err := os.ReadFile("../../../scheduler/internal/finding/testdata/faults.txt")
	require.NoError(t, err)
	parsed := 0
	for line := range strings.Lines(string(text)) {
		args, is := strings.CutPrefix(line, "  $ flotilla ")
		if !is {
			continue
		}
		args = strings.Replace(args, "--at TIME", "--at 10m", 1) // the flag checks its value, unlike those of other placeholders
		c, rest, err := allCommands()[0].Find(strings.Fields(args))
		require.NoError(t, err, line)
		isServer := c.Flags().Lookup("print-config") != nil // flotilla store is also a group
		require.True(t, isServer || !c.HasSubCommands(), line)
		require.NoError(t, c.ParseFlags(rest), line)
		require.NoError(t, c.ValidateArgs(c.Flags().Args()), line)
		require.NoError(t, c.ValidateRequiredFlags(), line)
		parsed++
	}
	require.Greater(t, parsed, 25)
}
