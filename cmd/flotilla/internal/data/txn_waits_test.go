package data

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestAPessimisticScriptWaitsAndIsListed(t *testing.T) {
	t.Parallel()
	ctx, cluster := t.Context(), testcluster.Start(t, testcluster.Stores(1))
	c, err := client.Dial(ctx, []string{cluster.Endpoint()}, nil, client.Options{})
	require.NoError(t, err)
	defer c.Close()
	holder, err := c.BeginWith(ctx, client.TxOptions{Pessimistic: true})
	require.NoError(t, err)
	_, _, err = holder.GetForUpdate(ctx, []byte("k"))
	require.NoError(t, err)
	requireOutput(t, cluster, "no transaction waits for a lock\n", "txn", "locks", "--waits")

	script := filepath.Join(t.TempDir(), "script")
	require.NoError(t, os.WriteFile(script, []byte("get k\nexpect k first\nput other 1"), 0o600))
	printed := make(chan string, 1)
	go func() {
		_, stdout, stderr := execute(cluster, "txn", "run", "--pessimistic", script)
		printed <- stdout + stderr
	}()
	// The waiter is missing for a moment whenever it asks again.
	awaitListed := func(part string, args ...string) (stdout string) {
		wait.Until(t, "the locks show "+part, func() bool {
			_, stdout, _ = execute(cluster, append([]string{"txn", "locks"}, args...)...)
			return strings.Contains(stdout, part)
		})
		return stdout
	}
	require.Regexp(t, fmt.Sprintf(`(?s)%[1]d .* alive until .*\n k +%[1]d +\d+ +1 +\d{18}`, holder.StartTS()), awaitListed("Who waits for whom"))
	require.Regexp(t, fmt.Sprintf(`^\{"key":"k","holder_ts":"%d","store":"\d+","waiters":\[\{"start_ts":"\d+",`, holder.StartTS()),
		awaitListed("waiters", "--waits", "-o", "json", "a", "l"))
	for _, others := range [][]string{{"a", "k"}, {"l"}, {"--older-than", "1h"}} {
		requireOutput(t, cluster, "no transaction waits for a lock\n", append([]string{"txn", "locks", "--waits"}, others...)...)
	}

	require.NoError(t, holder.Put([]byte("k"), []byte("first")))
	require.NoError(t, holder.Commit(ctx))
	require.Equal(t, "k\tfirst\n", <-printed)
	requireOutput(t, cluster, "k\tfirst\nother\t1\n", "kv", "scan", "--txn")
}
