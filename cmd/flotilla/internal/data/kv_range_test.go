package data

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestAPrefixWithUndecodedEscapesFails(t *testing.T) {
	cluster := testcluster.Start(t, testcluster.Stores(1))
	cluster.KeyspaceOfKind("app", "both")
	w := newWorkplace(t, cluster)

	for _, keys := range []string{" --txn", " --keyspace app"} {
		require.Contains(t, w.run(0, `count --prefix vol\xfd`+keys), "is read as plain text")
		w.run(0, `put esc:vol\xfdk v`+keys)
		for _, verb := range []string{"scan", "count", "export", "rm --yes", "watch --until now"} {
			if verb == "export" && keys == " --txn" {
				verb += " --outside"
			}
			require.Contains(t, w.run(command.ExitPrecondition, verb+` --prefix vol\xfd`+keys), `--prefix 'esc:vol\xfd'`)
		}
		require.Equal(t, "1\n", w.run(0, `count --prefix esc:vol\xfd`+keys))
		require.Equal(t, "0\n", w.run(0, `count --prefix text:vol\xfd`+keys))
		require.Equal(t, "0\n", w.run(0, `count --prefix C:\data`+keys))
	}

	before := w.run(0, "put other v --print-commit")
	w.run(0, `put vol\xfdk v`)
	require.Equal(t, "1\n", w.run(0, `count --prefix vol\xfd`))
	w.run(command.ExitPrecondition, `count --prefix vol\xfd --at `+before)
}
