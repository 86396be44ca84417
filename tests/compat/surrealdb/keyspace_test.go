package surrealdb

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/keyspacepb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
)

// The raw and the transactional keys of the keyspace DEFAULT. Clients send these ends for open bounds.
var (
	rawKeys = span{"r\x00\x00\x00", "r\x00\x00\x01"}
	txnKeys = span{"x\x00\x00\x00", "x\x00\x00\x01"}
)

func TestDefaultKeyspaceRawFirst(t *testing.T) {
	t.Run("ScanBeforeTheFirstWrite", earlyScan)
	t.Run("Raw", rawExample)
	t.Run("Transaction", transactionExample)
}

func TestDefaultKeyspaceTransactionsFirst(t *testing.T) {
	t.Run("Transaction", transactionExample)
	t.Run("Pessimistic", pessimisticExample)
	t.Run("Raw", rawExample)
	t.Run("UnknownKeyspace", unknownKeyspace)
}

// connectToDefault starts as client-rust does. It uses nothing of the keyspace but its id.
func connectToDefault(t *testing.T) (context.Context, *client) {
	t.Helper()
	ctx, c := connect(t)
	answer, err := c.keyspaces.LoadKeyspace(ctx, &keyspacepb.LoadKeyspaceRequest{Header: c.header, Name: "DEFAULT"})
	if check(t, err); answer.Header == nil || answer.Header.Error != nil || answer.Keyspace == nil || answer.Keyspace.Id != 0 {
		t.Fatalf("LoadKeyspace: %v", answer)
	}
	c.version = kvrpcpb.APIVersion_V2
	return ctx, c
}

func samePairs(t *testing.T, got []pair, want ...pair) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
}

// earlyScan expects advice instead of an endless scan. The only region of a new cluster has no end.
func earlyScan(t *testing.T) {
	ctx, client := connectToDefault(t)
	if _, err := (raw{t, ctx, client}).tryScan(rawKeys, 10); err == nil || !strings.Contains(err.Error(), "flotilla keyspace create") {
		t.Fatalf("error %v, want advice", err)
	}
}

// rawExample makes the requests of client-rust's examples/raw.rs.
func rawExample(t *testing.T) {
	ctx, client := connectToDefault(t)
	c, key, began := raw{t, ctx, client}, rawKeys.start+"TiKV", time.Now()
	c.put(pair{key, "Rust"}, 0)
	t.Logf("the first put took %v", time.Since(began))
	samePairs(t, c.get(key), pair{key, "Rust"})
	c.delete(key)
	samePairs(t, c.get(key))

	p1, p2, p3 := pair{rawKeys.start + "k1", "v1"}, pair{rawKeys.start + "k2", "v2"}, pair{rawKeys.start + "k3", "v3"}
	through := func(first, last pair) span { return span{first.key, spanOf(last.key).end} }
	c.batchPut([]uint64{0, 0, 0}, p1, p2, p3)
	samePairs(t, c.batchGet(p1.key, p2.key), p1, p2)
	samePairs(t, c.scan(through(p1, p2), 10), p1, p2)
	samePairs(t, c.batchScan(10, through(p1, p2), through(p2, p3), through(p1, p3)), p1, p2, p2, p3, p1, p2, p3)
	c.deleteRange(rawKeys)
	samePairs(t, c.scan(rawKeys, 10))
}

// beginPlain is begin with client-rust's default options for an optimistic transaction.
func beginPlain(ctx context.Context, t *testing.T, c *client, pairs ...string) *txn {
	t.Helper()
	tx := begin(ctx, t, c, pairs...)
	tx.twoPhases = true
	return tx
}

// hasValue reads a key in a new transaction. The empty value means that the key is absent.
func hasValue(ctx context.Context, t *testing.T, c *client, key, want string) {
	t.Helper()
	got, found, err := beginPlain(ctx, t, c).get(ctx, key)
	if check(t, err); got != want || found != (want != "") {
		t.Fatalf("%q is %q (found: %v), want %q", key, got, found, want)
	}
}

// transactionExample makes the requests of client-rust's examples/transaction.rs.
func transactionExample(t *testing.T) {
	ctx, c := connectToDefault(t)
	key1, key2, began := txnKeys.start+"key1", txnKeys.start+"key2", time.Now()
	check(t, beginPlain(ctx, t, c, key1, "value1", key2, "value2").commit(ctx))
	t.Logf("the first commit took %v", time.Since(began))
	hasValue(ctx, t, c, key1, "value1")
	hasValue(ctx, t, c, txnKeys.start+"key_not_exist", "")
	got, err := beginPlain(ctx, t, c).scan(ctx, scan{span: span{key1, txnKeys.end}, limit: 10})
	check(t, err)
	samePairs(t, got, pair{key1, "value1"}, pair{key2, "value2"})

	// The example does not scan in reverse. Such a request begins at the next keyspace's first key.
	got, err = beginPlain(ctx, t, c).scan(ctx, scan{span: txnKeys, limit: 10, reverse: true})
	check(t, err)
	samePairs(t, got, pair{key2, "value2"}, pair{key1, "value1"})

	tx := beginPlain(ctx, t, c)
	tx.delete(key1)
	tx.delete(key2)
	check(t, tx.commit(ctx))
	hasValue(ctx, t, c, key2, "")
}

// pessimisticExample makes the requests of client-rust's examples/pessimistic.rs.
func pessimisticExample(t *testing.T) {
	ctx, c := connectToDefault(t)
	key := txnKeys.start + "key01"
	check(t, beginPlain(ctx, t, c, key, "value1", txnKeys.start+"key02", "value2").commit(ctx))
	holder := beginLocking(ctx, t, c)
	got, err := holder.getForUpdate(ctx, key)
	check(t, err)
	samePairs(t, got, pair{key, "value1"})

	other := beginPlain(ctx, t, c, key, "value2")
	other.lockWaits = 0
	if err := other.prewrite(ctx, key); !conflicted(err) {
		t.Fatalf("a write of the locked key: %v", err)
	}
	check(t, holder.change(ctx, kvrpcpb.Op_Put, key, "value3"))
	check(t, holder.commit(ctx))
	hasValue(ctx, t, c, key, "value3")
}

// unknownKeyspace expects refusals in the fields where client-rust looks for them. It would take
// any other for an empty result.
func unknownKeyspace(t *testing.T) {
	ctx, c := connectToDefault(t)
	keys, tx := span{"x\x00\x00\x07", "x\x00\x00\x08"}, beginPlain(ctx, t, c)
	if _, err := tx.scan(ctx, scan{span: keys, limit: 10}); !errors.As(err, new(keyError)) {
		t.Errorf("scan: %v, want a refusal", err)
	}
	if _, err := tx.batchGet(ctx, keys.start+"key"); !errors.As(err, new(keyError)) {
		t.Errorf("batch get: %v, want a refusal", err)
	}
}
