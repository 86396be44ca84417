package manual

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// run executes flotilla manual, and returns its exit code and its output.
func run(args ...string) (code int, stdout, stderr string) {
	var out, err strings.Builder
	code = command.Run(func(con *command.Console) *cobra.Command { return Command(con, "1.2.3") }, append([]string{}, args...), &out, &err)
	return code, out.String(), err.String()
}

func TestEveryListedPageCanBePrinted(t *testing.T) {
	_, table, _ := run()
	_, encoded, _ := run("-o", "json")
	var list struct{ Pages []listedPage }
	require.NoError(t, json.Unmarshal([]byte(encoded), &list))
	require.Greater(t, len(list.Pages), 50)

	for _, p := range list.Pages {
		assert.Contains(t, table, "  "+p.Name+" ")

		code, text, stderr := run(p.Name)
		require.Zero(t, code, stderr)
		assert.True(t, strings.HasPrefix(text, "# "), "%s begins with its title", p.Name)
		assert.False(t, strings.Contains(text, "<!--"), "%s has a comment", p.Name)
	}
}

func TestAPageHasSeveralNames(t *testing.T) {
	_, want, _ := run("run/backup")
	require.NotEmpty(t, want)
	for _, name := range []string{"backup", "Backup", "backup.md", "run/backup.md", "docs/run/backup.md", "../run/backup.md"} {
		_, text, stderr := run(name)
		assert.True(t, text == want, "%s: %s", name, stderr)
	}
}

func TestMistakesAreExplained(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"etcd"}, "name one of build/etcd, reference/etcd"},
		{[]string{"quick"}, "flotilla manual start/quick-start"},
		{[]string{"zebra"}, "flotilla manual for the list of pages"},
		{[]string{""}, "flotilla manual for the list of pages"},
		{[]string{"console.png"}, "not found"},
		{[]string{"backup#zebra"}, `section "zebra" of page run/backup: not found`},
		{[]string{"--serve", "zebra"}, "not found"},
		{[]string{"--serve", "--addr", "8080"}, "is not host:port"},
		{[]string{"--addr", "127.0.0.1:0"}, "--addr needs --serve"},
		{[]string{"--write-site", ""}, "needs a directory"},
		{[]string{"--write-site", t.TempDir(), "backup"}, "omit PAGE"},
	} {
		code, stdout, stderr := run(c.args...)
		assert.NotZero(t, code, c.args)
		assert.Empty(t, stdout, c.args)
		assert.Contains(t, stderr, c.want)
	}
}

func TestWritingTheSiteKeepsOtherFiles(t *testing.T) {
	directory := t.TempDir()
	notes, index := filepath.Join(directory, "notes.html"), filepath.Join(directory, "index.html")
	for _, name := range []string{notes, index} {
		require.NoError(t, os.WriteFile(name, []byte("mine"), 0o644))
	}

	code, _, stderr := run("--write-site", directory)
	require.NotZero(t, code)
	require.Contains(t, stderr, "index.html exists")
	entries, err := os.ReadDir(directory)
	require.NoError(t, err)
	require.Len(t, entries, 2, "a rejected command writes nothing")

	require.NoError(t, os.Remove(index))
	for range 2 {
		code, _, stderr = run("--write-site", directory)
		require.Zero(t, code, stderr)
	}
	content, err := os.ReadFile(notes)
	require.NoError(t, err)
	require.Equal(t, "mine", string(content))
}
