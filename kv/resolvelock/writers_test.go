package resolvelock_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

// tryPrewrite prewrites one key of a transaction, and returns the errors of the response.
func (c *cluster) tryPrewrite(request kvrpcpb.PrewriteRequest, key string) (errs []*kvrpcpb.KeyError) {
	request.Mutations = []*kvrpcpb.Mutation{{Key: []byte(key), Value: []byte("value")}}
	c.send(key, func(t *assert.CollectT, header *kvrpcpb.Context) {
		request.Context = header
		r, err := c.store.KvPrewrite(c.t.Context(), &request)
		require.True(t, err == nil && r.RegionError == nil, "%v, %v", r, err)
		errs = r.Errors
	})
	return errs
}

// The deletion waits for one transaction, while others commit with the prewrites of async commit
// and leave their locks.
func TestTransactionsThatBeginDuringADeletionStayWhole(t *testing.T) {
	c := start(t)
	commit := c.prewrite("b", kvrpcpb.Op_Put, "a", false)
	var deletion sync.WaitGroup
	defer deletion.Wait()
	deletion.Go(func() { assert.NoError(t, c.destroy(t.Context(), "b", "c")) })

	want := []string{"a"}
	for i := range 200 {
		inside, outside := fmt.Sprintf("b%03d", i), fmt.Sprintf("c%03d", i)
		keys := [][]byte{[]byte(inside), []byte(outside)}
		request := kvrpcpb.PrewriteRequest{
			StartVersion: c.now(), LockTtl: 1000, UseAsyncCommit: true,
			PrimaryLock: keys[i%2], Secondaries: [][]byte{keys[1-i%2]},
		}
		require.Empty(t, c.tryPrewrite(request, outside))
		if errs := c.tryPrewrite(request, inside); len(errs) > 0 {
			require.NotNil(t, errs[0].Conflict)
			break
		}
		want = append(want, outside)
	}

	commit("b")
	deletion.Wait()
	require.Equal(t, want, c.keys())
}

func TestADeletionDoesNotReviveARolledBackTransaction(t *testing.T) {
	c := start(t)
	request := kvrpcpb.PrewriteRequest{StartVersion: c.now(), LockTtl: 1, PrimaryLock: []byte("b5")}
	require.Empty(t, c.tryPrewrite(request, "a"))
	wait.Until(t, "a read succeeds", func() bool { // a reader rolls back both keys
		_, _, err := c.Client().Txn().Get(t.Context(), []byte("a"))
		return err == nil
	})

	require.NoError(t, c.destroy(t.Context(), "b", "c"))
	c.SplitTxn([]byte("b3"))
	leader := c.Leader([]byte("b5"))
	c.Kill(leader)
	c.Restart(leader)

	errs := c.tryPrewrite(request, "b5")
	require.Len(t, errs, 1, "the transaction can commit without its key outside the range")
	require.NotNil(t, errs[0].Conflict)
}

func TestADeletionForAllKeyspacesEndsTransactions(t *testing.T) {
	c := start(t)
	c.prewrite("b", kvrpcpb.Op_Put, "a", false)("b")
	c.send("b", func(t *assert.CollectT, header *kvrpcpb.Context) {
		extpb.Context(header).AddAllKeyspaces(true)
		request := &kvrpcpb.DeleteRangeRequest{Context: header, StartKey: []byte("b"), EndKey: []byte("c")}
		r, err := c.store.KvDeleteRange(c.t.Context(), request)
		require.True(t, err == nil && r.RegionError == nil && r.Error == "", "%v, %v", r, err)
	})
	require.Equal(t, []string{"a"}, c.keys())
}

// Each transaction writes to both regions of the range, so it may hold a lock that the deletion
// waits for when it meets the deletion in the other region.
func TestDeletionsFinishUnderConstantWriters(t *testing.T) {
	c := start(t)
	var writers sync.WaitGroup
	written, done := make(chan string), make(chan struct{})
	for id := range 4 {
		protocol := []client.Protocol{client.OnePhase, client.TwoPhases}[id%2]
		kv, err := client.Dial(t.Context(), []string{c.Endpoint()}, nil, client.Options{Protocol: protocol})
		require.NoError(t, err)
		writers.Go(func() {
			defer kv.Close()
			for i := 0; ; i++ {
				name := fmt.Sprint(id, "/", i)
				assert.NoError(t, kv.UpdateWith(t.Context(), client.TxOptions{Pessimistic: id >= 2}, func(tx *client.Tx) error {
					return errors.Join(tx.Put([]byte("a"+name), nil), tx.Put([]byte("b"+name), nil), tx.Put([]byte("c"+name), nil))
				}))
				written <- "c" + name
				select {
				case <-done:
					return
				default:
				}
			}
		})
	}

	want := []string{<-written}
	go func() {
		for range 10 {
			assert.NoError(t, c.destroy(t.Context(), "a", "c"))
		}
		close(done)
		writers.Wait()
		close(written)
	}()
	for key := range written {
		want = append(want, key)
	}
	require.Subset(t, c.keys(), want)
}
