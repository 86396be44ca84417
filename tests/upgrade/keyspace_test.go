package upgrade_test

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

// shop is an application in a keyspace. It counts its sales in a raw key and in a transactional
// one. Both have the name of an account of the bank, whose auditors would notice a stray write.
type shop struct {
	kv   *client.Client
	sold *atomic.Int64
}

const shopName = "shop"

var salesKey = accountKey(0)

// record writes both counts.
func (s *shop) record(sold int64) error {
	return persist(func(ctx context.Context) error {
		if err := s.kv.Put(ctx, salesKey, fmt.Append(nil, "raw ", sold)); err != nil {
			return err
		}
		return s.kv.Update(ctx, func(tx *client.Tx) error { return tx.Put(salesKey, fmt.Append(nil, "txn ", sold)) })
	})
}

// check returns an error unless both keys have the count.
func (s *shop) check(sold int64) error {
	return persist(func(ctx context.Context) error {
		raw, _, err := s.kv.Get(ctx, salesKey)
		if err != nil {
			return err
		}
		return s.kv.View(ctx, func(tx *client.Tx) error {
			txn, _, err := tx.Get(ctx, salesKey)
			if err == nil && (string(raw) != fmt.Sprint("raw ", sold) || string(txn) != fmt.Sprint("txn ", sold)) {
				err = fmt.Errorf("the shop has %q and %q after %d sales", raw, txn, sold)
			}
			return err
		})
	})
}

// settle waits until the old versions are collected, and returns the number of live rows.
func (s *shop) settle(t *testing.T) int {
	t.Helper()
	wait.Passes(t, func(c *assert.CollectT) {
		history, err := s.kv.History(t.Context(), salesKey)
		require.NoError(c, err)
		require.Len(c, history.Records, 1)
	})
	return 2
}

// createKeyspace runs this checkout's command, and returns its output.
func (b *bank) createKeyspace(name string, flags ...string) (string, error) {
	args := slices.Concat([]string{"keyspace", "create", name, "--yes"}, flags, b.Flags())
	out, err := exec.CommandContext(within(b.t, 2*time.Minute), current(b.t), args...).CombinedOutput()
	return string(out), err
}

// gainKeyspace creates a keyspace, and adds its application to the load.
func (b *bank) gainKeyspace() {
	t := b.t
	t.Helper()
	// The shop has both kinds of keys, which only PD's route gives.
	_, err := b.Admin().Do(within(t, 2*time.Minute), http.MethodPost, "/pd/api/v2/keyspaces", map[string]string{"name": shopName}, nil)
	require.NoError(t, err)
	kv, err := client.Dial(within(t, time.Minute), b.Endpoints(), b.TLS, client.Options{Budget: time.Minute, Keyspace: shopName})
	require.NoError(t, err)
	t.Cleanup(func() { b.stopLoad(); kv.Close() })
	b.shop = &shop{kv: kv}
	b.shop.sold = b.repeat(shopName, func(sold int64) error {
		if err := b.shop.record(sold + 1); err != nil {
			return err
		}
		return b.shop.check(sold + 1)
	})
	b.serve()
}

// ordersName is a keyspace with a kind.
const ordersName = "orders"

// gainKind creates a keyspace with a kind.
func (b *bank) gainKind() {
	b.t.Helper()
	out, err := b.createKeyspace(ordersName, "--kind", "transactional")
	require.NoError(b.t, err, out)
	b.requireKind()
}

// requireKind requires that the scheduler and the stores know the kind of that keyspace.
func (b *bank) requireKind() {
	t, ctx := b.t, within(b.t, time.Minute)
	t.Helper()
	kv, err := client.Dial(ctx, b.Endpoints(), b.TLS, client.Options{Budget: time.Minute, Keyspace: ordersName, RawOnly: true})
	require.NoError(t, err)
	defer kv.Close()

	k, err := kv.Keyspace(ctx)
	require.NoError(t, err)
	assert.Equal(t, kind.Transactional, k.Kind)
	require.ErrorContains(t, kv.Put(ctx, []byte("k"), []byte("v")), "is transactional")
}
