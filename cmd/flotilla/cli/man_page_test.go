package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestManPagesKeepTheHelpAsItIs(t *testing.T) {
	root, dir := &cobra.Command{Use: "tool"}, t.TempDir()
	root.PersistentFlags().StringP("output", "o", "table", "the format")
	root.PersistentFlags().Bool("yes", false, "do not ask")
	root.AddCommand(manCommand("1.2.3"), &cobra.Command{
		Use: "get KEY", Short: "Read a key", Long: ".csv files\n\n  get 'a\\x00*'", Run: func(*cobra.Command, []string) {},
	})
	root.SetArgs([]string{"man-pages", dir, "2026-01-02"})
	require.NoError(t, root.Execute())

	text, err := os.ReadFile(filepath.Join(dir, "tool-get.1"))
	require.NoError(t, err)
	for _, want := range []string{
		`.B \-\-yes`,
		`tool-get \- Read a key`, `\&.csv files`, ".nf\n" + `  get \(aqa\ex00*\(aq`,
		`.B \-o, \-\-output string`, `the format (default \(dqtable\(dq)`, ".BR tool (1)",
	} {
		require.Contains(t, string(text), want)
	}
	require.NoFileExists(t, filepath.Join(dir, "tool-man-pages.1"))
}
