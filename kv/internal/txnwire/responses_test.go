package txnwire

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
)

// A store chooses the timestamp of a one-phase or async commit, so the next transaction can start at that same timestamp.
func TestARollbackIsNewerThanTheCommitThatItsTransactionSaw(t *testing.T) {
	info := MvccInfo(txn.History{
		Versions:   []mvcc.Version{{Kind: mvcc.Delete, Start: 5, Commit: 7}},
		Locked:     []mvcc.Version{{Kind: mvcc.LockOnly, Start: 1, Commit: 3}},
		RolledBack: []uint64{7, 6, 3},
	})

	require.Equal(t, []*kvrpcpb.MvccWrite{
		{Type: kvrpcpb.Op_Rollback, StartTs: 7, CommitTs: 7},
		{Type: kvrpcpb.Op_Del, StartTs: 5, CommitTs: 7},
		{Type: kvrpcpb.Op_Rollback, StartTs: 6, CommitTs: 6},
		{Type: kvrpcpb.Op_Rollback, StartTs: 3, CommitTs: 3},
		{Type: kvrpcpb.Op_Lock, StartTs: 1, CommitTs: 3},
	}, info.Writes)
}
