//go:build cgv208

package txnsuite

import (
	"testing"
	"time"

	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/tikv"
)

// rejectedParts ask for what only the newest client has, and only TiDB uses.
var rejectedParts = []part{
	{"SharedLocksAreRejectedByName", (*suite).sharedLocks},
	{"PipelinedTransactionsAreRejectedByName", (*suite).pipelined},
}

func (s *suite) sharedLocks(t *testing.T) {
	txn, o := s.locking(t, keyA), s.lockOptions(t, kv.LockAlwaysWait)
	o.InShareMode = true
	wantError(t, lockWith(t, txn, o, keyB), "shared lock")
	s.wantLocks(t, txn, keyA)
	check(t, txn.Rollback())
}

func (s *suite) pipelined(t *testing.T) {
	txn, err := s.Client.Begin(tikv.WithPipelinedMemDB())
	check(t, err)
	set(t, txn, keyA, "2")
	wantError(t, txn.Commit(within(t, time.Minute)), "pipelined")
	want(t, s.begin(t), keyA, "1")
}
