package backups

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestAPrefixWithUndecodedEscapesFails(t *testing.T) {
	cluster, dir, state := testcluster.Start(t, testcluster.Stores(1)), t.TempDir(), t.TempDir()
	key := []byte("vol\xfdk")
	require.NoError(t, cluster.KeyspaceOfKind("app", "both").Put(t.Context(), key, key))
	require.NoError(t, cluster.Client().Update(t.Context(), func(tx *client.Tx) error { return tx.Put(key, key) }))

	root := func(con *command.Console) *cobra.Command {
		c := &cobra.Command{Use: "flotilla"}
		c.AddCommand(create(con), follow(con), Restore(con))
		return c
	}
	run := func(code int, line string) string {
		t.Helper()
		var stdout, stderr strings.Builder
		args := append(strings.Fields(line), dir, "--state-dir", state, "--scheduler", cluster.Endpoint(), "--timeout", "1m")
		got := command.Run(root, args, &stdout, &stderr)
		require.Equal(t, code, got, "%s: %s", line, &stderr)
		return stderr.String()
	}

	for _, verb := range []string{"create", "create --incremental", "create --keyspace app", "follow"} {
		require.Contains(t, run(command.ExitPrecondition, verb+` --prefix vol\xfd`), `--prefix 'esc:vol\xfd'`)
	}
	run(0, "create --prefix vol")
	require.Contains(t, run(command.ExitNotFound, `restore --to-prefix copy/ --prefix vol\xfd`), `'esc:vol\xfd'`)
	run(0, `restore --to-prefix copy/ --prefix esc:vol\xfd`)
}
