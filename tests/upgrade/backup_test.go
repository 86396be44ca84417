package upgrade_test

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/kv/client"
)

// An operator takes a backup before the upgrade, and may need it in the old cluster.
func TestAReleasedClusterIsBackedUpAndRestored(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for name, r := range map[string]*released{
		"first": first, "second": second, "third": third, "fourth": fourth, "fifth": fifth, "last": latest,
		"second with transactions": second, "third with transactions": third,
		"fourth with transactions": fourth, "fifth with transactions": fifth, "last with transactions": latest,
	} {
		t.Run(name, func(t *testing.T) {
			transactional := strings.HasSuffix(name, "with transactions")
			c, _, _ := start(t, r.binary(t), 1)
			ctx, kv, dir := within(t, time.Minute), dial(t, c), t.TempDir()
			for i := range 50 {
				key, value := fmt.Appendf(nil, "k/%02d", i), make([]byte, i<<12)
				if transactional {
					require.NoError(t, kv.Update(ctx, func(tx *client.Tx) error { return tx.Put(key, value) }))
				} else {
					require.NoError(t, kv.PutTTL(ctx, key, value, time.Duration(i)*time.Hour))
				}
			}
			address, shared := backup.Cluster{Endpoints: c.Endpoints()}, backup.Options{StateDir: t.TempDir()}
			_, err := backup.Create(ctx, address, dir, backup.CreateOptions{Options: shared})
			require.NoError(t, err)
			restored, err := backup.Restore(ctx, address, dir, backup.RestoreOptions{Options: shared, ToPrefix: []byte("copy/")})
			require.NoError(t, err)
			require.EqualValues(t, 50, restored.Keys)
			if !transactional {
				ttl, _, err := kv.GetKeyTTL(ctx, []byte("copy/k/07"))
				require.NoError(t, err)
				require.InDelta(t, 7, ttl.Hours(), 0.1)
			}
		})
	}
}

func TestNoReleaseDropsTheDeadlinesOfABackupSilently(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	newer, _, _ := start(t, current(t), 1)
	older, _, _ := start(t, third.binary(t), 1)
	ctx, keys := within(t, 3*time.Minute), dial(t, newer).Txn()
	plain, full, chain, state := t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()

	job := func(binary string, cluster []string, succeeds bool, args ...string) string {
		t.Helper()
		args = slices.Concat(args, cluster, []string{"--state-dir", state})
		out, err := exec.CommandContext(ctx, binary, args...).CombinedOutput()
		require.Equal(t, succeeds, err == nil, "%s", out)
		return string(out)
	}
	create := func(binary string, args ...string) string {
		t.Helper()
		return job(binary, newer.Flags(), true, append([]string{"backup", "create"}, args...)...)
	}
	restore := func(binary string, succeeds bool, args ...string) string {
		t.Helper()
		return job(binary, older.Flags(), succeeds, append([]string{"restore"}, args...)...)
	}

	_, err := keys.Put(ctx, []byte("order"), []byte("v"))
	require.NoError(t, err)
	create(current(t), chain, "--incremental")
	require.NotContains(t, create(third.binary(t), t.TempDir()), "not recorded")

	_, err = keys.PutTTL(ctx, []byte("session"), []byte("v"), time.Hour)
	require.NoError(t, err)
	create(current(t), chain, "--incremental")
	create(current(t), plain, "--prefix", "order")
	require.NotContains(t, create(current(t), full), "not recorded")
	require.Contains(t, create(third.binary(t), t.TempDir()), "leaves out the deadlines")

	require.Contains(t, restore(third.binary(t), false, full), "has format 4")
	require.Contains(t, restore(third.binary(t), false, chain), "layer-00000001")
	require.Contains(t, restore(current(t), false, full), "the release of scheduler")
	replace(t, older, older.Scheduler, current(t))
	require.Contains(t, restore(current(t), false, chain), "the release of store")

	restore(current(t), true, chain, "--no-expiry") // so the cluster was still empty
	restore(current(t), true, full, "--prefix", "order", "--to-prefix", "a/")
	restore(third.binary(t), true, plain, "--to-prefix", "b/")
}
