package txn_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// A resolver that ignores the minimum of the primary lock commits no key of that lock's region,
// wherever the primary key is among the locks.
func TestResolverCannotCommitBelowThePrimaryLock(t *testing.T) {
	var names []string
	for i := range 600 {
		names = append(names, fmt.Sprintf("%03d", i))
	}
	for _, primary := range []string{"000", "300", "599"} {
		b := newBoth(t)
		p := oneRound(percolator.Async, 10, names...)
		p.Primary, p.MinCommit = []byte(primary), 20
		require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, p)))
		written := b.engine.LastSeq()
		for _, keys := range [][][]byte{nil, keysOf(p)} {
			err := b.kv.ResolveLocks(t.Context(), b.ref, []txn.Resolution{{Start: 10, Commit: 19}}, keys)
			require.Equal(t, &percolator.CommitExpired{Start: 10, Commit: 19, MinCommit: 20, Key: p.Primary}, err)
			require.Equal(t, written, b.engine.LastSeq())
		}
		require.NoError(t, b.kv.ResolveLocks(t.Context(), b.ref, []txn.Resolution{{Start: 10, Commit: 20}}, nil))
		require.Zero(t, b.locks.View().Len())
	}
}
