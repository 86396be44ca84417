package data

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestCommandsInAKeyspace(t *testing.T) {
	cluster := testcluster.Start(t, testcluster.Stores(1))
	app := cluster.KeyspaceOfKind("app", "both")
	cluster.PrefixKeyspace("volume", []byte("v/"))
	t.Setenv(command.KeyspaceVariable, "app")

	t.Run("both modes", func(t *testing.T) {
		w := newWorkplace(t, cluster)
		w.run(0, "put k transactional --txn")
		require.Contains(t, w.run(command.ExitNotFound, "get k"), "--txn")
		require.Contains(t, w.run(command.ExitPrecondition, "export"), "would be empty")
		w.run(0, "put k raw")
		require.Equal(t, "0\n", w.run(0, "count --prefix other"))
		for _, raw := range []string{"scan", "count", "rm --all --yes"} {
			require.Contains(t, w.run(0, raw), "leaves out the transactional")
		}
		w.run(0, "put k raw --ttl 1h")
		w.run(0, "put k prefix --keyspace volume")
		require.Regexp(t, "(?s)k,raw,.*leaves out the transactional", w.run(0, "export"))
		require.Regexp(t, "(?s)k,transactional\n.*leaves out the raw", w.run(0, "export --txn"))
		require.Contains(t, w.run(command.ExitUsage, "rm --all --txn --yes --keyspace="), "name of a keyspace")
		t.Setenv(command.KeyspaceVariable, "")
		for _, line := range []string{"export", "export all.csv --prefix k"} {
			require.Contains(t, w.run(command.ExitPrecondition, line), "--outside")
		}
		require.NoFileExists(t, "all.csv")
		require.Equal(t, "key,value\nv/k,prefix\n", w.run(0, "export --outside"))
		require.Contains(t, w.run(command.ExitUsage, "export --outside --keyspace app"), "cannot be combined")
		require.Contains(t, w.run(command.ExitPrecondition, "get k --keyspace none"), "flotilla keyspace list")
	})

	t.Run("the empty key", func(t *testing.T) {
		w := newWorkplace(t, cluster)
		w.clear()
		w.run(0, "put text: first")
		for _, file := range []string{"all.csv", "all.jsonl"} {
			w.run(0, "export "+file)
			w.run(0, "import --keyspace volume "+file)
			require.Equal(t, "first\n", w.run(0, "get text: --keyspace volume"))
			w.run(0, "rm text: --keyspace volume")
		}
		pairs := make([]client.Pair, 1023) // it ends a full page
		for i := range pairs {
			pairs[i].Key = fmt.Append(nil, i)
		}
		require.NoError(t, app.BatchPut(t.Context(), pairs, 0))
		require.Equal(t, 1024, strings.Count(w.run(0, "scan --reverse --limit 2000"), "\t"))
	})

	t.Run("an import continues only where it began", func(t *testing.T) {
		w := newWorkplace(t, cluster)
		w.write("in.csv", numbered(10)+strings.Repeat("k", 8<<10-3)+",long\n")
		require.Contains(t, w.run(command.ExitPrecondition, "import in.csv"), "the key is longer")
		w.write("in.csv", numbered(11))
		for _, elsewhere := range []string{"--txn", "--keyspace DEFAULT"} {
			require.Equal(t, "imported 11 rows\n", w.run(0, "import in.csv "+elsewhere))
		}
		t.Setenv(command.KeyspaceVariable, "")
		require.Equal(t, "imported 11 rows\n", w.run(0, "import in.csv"))
		require.Contains(t, w.run(0, "import in.csv --keyspace app"), "continuing after")
	})

	t.Run("locks", func(t *testing.T) {
		tx, err := cluster.Client().BeginWith(t.Context(), client.TxOptions{Pessimistic: true})
		require.NoError(t, err)
		for _, key := range []string{"k", "v/k"} {
			_, _, err := tx.GetForUpdate(t.Context(), []byte(key))
			require.NoError(t, err)
		}
		requireOutput(t, cluster, "no locks\n", "txn", "locks")
		_, stdout, _ := execute(cluster, "txn", "locks", "--keyspace", "volume")
		require.Contains(t, stdout, "k (outside the keyspace)")
		start := fmt.Sprint(tx.StartTS())
		code, _, stderr := execute(cluster, "txn", "end", start, "--yes")
		require.Equal(t, command.ExitNotFound, code, stderr)
		requireOutput(t, cluster, "transaction "+start+": rolled back 2 locks\n", "txn", "end", start, "--yes", "--keyspace", "volume")
	})
}
