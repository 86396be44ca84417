package cli

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

func allCommands() []*cobra.Command {
	all := []*cobra.Command{Options{}.root(&command.Console{Out: io.Discard, Err: io.Discard})}
	for i := 0; i < len(all); i++ {
		all = append(all, all[i].Commands()...)
	}
	return all
}

func TestEveryCommandWithAResultAcceptsJSON(t *testing.T) {
	without := []string{
		"flotilla app",     // only prints its help
		"flotilla backup",  // only prints its help
		"flotilla bench",   // only prints its help
		"flotilla demo",    // a guided tour
		"flotilla lock",    // the output is that of another program
		"flotilla standby", // only prints its help
	}
	for _, c := range allCommands() {
		if !c.Hidden && !slices.Contains(without, c.CommandPath()) {
			assert.NoError(t, c.ParseFlags([]string{"-o", "json", "--output=json"}), c.CommandPath())
		}
	}
}

func TestEveryDurationFlagAcceptsDays(t *testing.T) {
	found := 0
	for _, c := range allCommands() {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() != "duration" {
				return
			}
			found++
			if assert.NoError(t, f.Value.Set("1d12h"), "%s --%s", c.CommandPath(), f.Name) {
				assert.Equal(t, "36h0m0s", f.Value.String())
				assert.ErrorContains(t, f.Value.Set("213504d"), "292 years")
			}
		})
		assert.NotContains(t, c.UsageString(), "(default 0s)")
	}
	require.Greater(t, found, 10)
}

// The short help is one line in a list of commands. Details belong in the long help.
func TestHelpIsShortAndFitsTheScreen(t *testing.T) {
	for _, c := range allCommands() {
		if c.Hidden {
			continue
		}
		assert.Regexp(t, `^[A-Z][^;\n]*[^.]$`, c.Short, "%s: write one phrase without a period", c.CommandPath())
		assert.LessOrEqual(t, len(c.Short), 60, "%s: %s", c.CommandPath(), c.Short)
		for line := range strings.SplitSeq(c.Long, "\n") {
			assert.LessOrEqual(t, len(line), 100, "%s: %s", c.CommandPath(), line)
		}
	}
}
