package upgrade_test

import (
	"fmt"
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
	for name, transactional := range map[string]bool{"raw": false, "transactional": true} {
		t.Run(name, func(t *testing.T) {
			c, _, _ := start(t, released(t), 1)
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

func TestCompressedRowsAreNotRestoredIntoAReleasedCluster(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, _, _ := start(t, released(t), 1)

	o := backup.RestoreOptions{Options: backup.Options{StateDir: t.TempDir()}, Keyspace: "kube"}
	_, err := backup.Restore(within(t, time.Minute), backup.Cluster{Endpoints: c.Endpoints()}, "../../backup/testdata/format5", o)
	require.ErrorContains(t, err, "which this cluster does not allow yet")
}
