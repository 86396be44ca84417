package data

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestRemovalInBatches(t *testing.T) {
	cluster := testcluster.Start(t, testcluster.Stores(1))
	w, kv := newWorkplace(t, cluster), cluster.Client()
	const short, long = removalBatchKeys + 1, removalBatchBytes/4096 + 1
	require.NoError(t, kv.Update(t.Context(), func(tx *client.Tx) error {
		for i := range short {
			require.NoError(t, tx.Put(fmt.Appendf(nil, "k/%05d", i), nil))
		}
		for i := range long {
			require.NoError(t, tx.Put(fmt.Appendf(nil, "k/long%04090d", i), nil))
		}
		return nil
	}))
	w.run(0, "put k before")
	before := w.run(0, "put k0 after --print-commit")

	w.run(command.ExitUsage, "rm k --batches")
	w.run(command.ExitUsage, "rm --prefix k/ --batches")
	after := w.run(0, "rm --prefix k/ --batches --yes --print-commit")
	require.Equal(t, map[string]string{"k": "before", "k0": "after"}, w.keys())
	require.Equal(t, fmt.Sprintln(short+long), w.run(0, "count --prefix k/ --at "+before))

	// The first batch ends at the limit of keys, and the second at that of bytes. Two keys are left.
	var last uint64
	_, err := fmt.Sscan(after, &last)
	require.NoError(t, err)
	require.Equal(t, "2\n", w.run(0, fmt.Sprint("count --prefix k/ --at ", last-1)))
	w.run(0, "rm --prefix k/ --batches --yes")
}
