package command

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/clientdir"
)

func TestPrecedenceOfTheClientFolder(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"a", "b"} {
		require.NoError(t, os.Mkdir(name, 0o700))
		require.NoError(t, clientdir.Write(name, clientdir.Settings{Schedulers: []string{name + ":1"}, Keyspace: name}))
	}

	const variables = "CLIENT_DIR=a SCHEDULER=v:1 KEYSPACE=v SECURITY_KEY_PATH=v.pem"
	for name, test := range map[string]struct{ variables, flags, want string }{
		"folder alone":          {"CLIENT_DIR=a", "", "a:1 a a/key.pem"},
		"variables over folder": {variables, "", "v:1 v v.pem"},
		"flag over variables":   {variables, "--client-dir b", "b:1 b b/key.pem"},
		"flags over folder":     {"", "--scheduler f:1 --client-dir b --keyspace f", "f:1 f b/key.pem"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, entry := range strings.Fields(test.variables) {
				variable, value, _ := strings.Cut(entry, "=")
				t.Setenv("FLOTILLA_"+variable, value)
			}

			var f Cluster
			root := func(*Console) *cobra.Command {
				c := &cobra.Command{Run: func(*cobra.Command, []string) {}}
				f.Add(c)
				f.AddKeyspace(c)
				return c
			}
			require.Zero(t, Run(root, strings.Fields(test.flags), io.Discard, t.Output()))
			require.Equal(t, test.want, f.Scheduler+" "+f.Keyspace+" "+f.tls.KeyPath)
		})
	}
}

func TestArgumentsNameTheClientFolderAndWhatOverridesIt(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, clientdir.Write(dir, clientdir.Settings{Schedulers: []string{"a:1", "b:1"}}))

	for _, overrides := range [][]string{nil, {"--scheduler", "f:1"}} {
		var f Cluster
		root := func(*Console) *cobra.Command {
			c := &cobra.Command{Run: func(*cobra.Command, []string) {}}
			f.Add(c)
			return c
		}
		require.Zero(t, Run(root, append(overrides, "--client-dir", dir), io.Discard, t.Output()))
		require.Equal(t, strings.Join(append([]string{"--client-dir", ShellQuote(dir)}, overrides...), " "), f.Arguments())
	}
}
