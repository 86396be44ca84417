package cgv208

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/txnkv"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%+v", err)
	}
}

// client-go and kv/client conflict with each other and read each other's commits, also
// after a leader is killed.
func TestBothClientsInOneProgram(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c, a, b := testcluster.Start(t), []byte("a"), []byte("b")
	c.SplitTxn(b)
	theirs, err := txnkv.NewClient([]string{c.Endpoint()})
	check(t, err)
	defer func() { _ = theirs.Close() }()

	loser, err := c.Client().Begin(ctx)
	check(t, err)
	check(t, loser.Put(b, []byte("lost")))
	first, err := theirs.Begin()
	check(t, err)
	check(t, errors.Join(first.Set(a, []byte("1")), first.Set(b, []byte("1"))))
	check(t, first.Commit(ctx))
	if err := loser.Commit(ctx); !errors.Is(err, client.ErrConflict) {
		t.Fatalf("a commit over that of client-go: %v", err)
	}

	c.Kill(c.Leader(b))
	var second *client.Tx
	check(t, c.Client().Update(ctx, func(tx *client.Tx) error {
		second = tx
		value, _, err := tx.Get(ctx, b)
		if err != nil {
			return err
		}
		return tx.Put(b, append(value, '2'))
	}))

	reader, err := theirs.Begin()
	check(t, err)
	got, err := reader.BatchGet(ctx, [][]byte{a, b}, kv.WithReturnCommitTS())
	check(t, err)
	if e := got["a"]; string(e.Value) != "1" || e.CommitTS <= first.StartTS() || e.CommitTS >= uint64(second.StartTS()) {
		t.Errorf("a is %q at %d, want 1 between %d and %d", e.Value, e.CommitTS, first.StartTS(), second.StartTS())
	}
	if e := got["b"]; string(e.Value) != "12" || e.CommitTS != uint64(second.CommitTS()) {
		t.Errorf("b is %q at %d, want 12 at %d", e.Value, e.CommitTS, second.CommitTS())
	}
}
