package admin

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A replica is given up at the store that was named, and not at the one that happens to answer.
func TestOnlyTheNamedStoreIsAskedWhatItKeeps(t *testing.T) {
	answer := []byte(`{"store_id":1,"regions":[{"id":7,"kept":true},{"id":8}]}`)
	kept, err := keptIn(answer, 1)
	require.NoError(t, err)
	require.Equal(t, []keptReplica{{ID: 7, Kept: true}}, kept)
	_, err = keptIn(answer, 3)
	require.ErrorContains(t, err, "store 1 answers at the status address of store 3")
}
