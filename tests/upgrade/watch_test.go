package upgrade_test

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/security"
)

// trash is a range of the last region, in which the load writes a key and deletes it as a range.
var trash = client.Watch{From: []byte("trash/"), To: []byte("trash0")}

// startDeletingRanges adds that client to the load.
func (b *bank) startDeletingRanges() {
	credentials := security.Plaintext()
	if b.TLS != nil {
		var err error
		credentials, err = b.TLS.Credentials(slog.New(slog.DiscardHandler))
		require.NoError(b.t, err)
	}
	for _, store := range b.Stores {
		conn, err := network.Dial(store.Address, grpc.WithTransportCredentials(credentials))
		require.NoError(b.t, err)
		b.t.Cleanup(func() { b.stopLoad(); _ = conn.Close() })
		b.direct = append(b.direct, tikvpb.NewTikvClient(conn))
	}
	b.repeat("deleter of ranges", func(int64) error {
		b.deleting.Lock()
		defer b.deleting.Unlock()
		if b.deleterPaused {
			return env.Real().Sleep(context.Background(), poll)
		}
		if err := b.fillTrash(); err != nil {
			return err
		}
		return b.emptyTrash()
	})
	b.serve()
}

func (b *bank) fillTrash() error {
	return b.put(func(tx *client.Tx) error { return tx.Put([]byte("trash/key"), []byte("value")) })
}

// emptyTrash deletes the range, and returns an error unless a follower then finds it empty.
func (b *bank) emptyTrash() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for err := b.deleteTrash(ctx); err != nil; err = b.deleteTrash(ctx) {
		if env.Real().Sleep(ctx, poll) != nil {
			return err
		}
	}
	left, err := b.read(client.ViewOptions{Replica: client.Follower}, string(trash.From))
	if len(left) > 0 {
		return fmt.Errorf("a deleted range has %v", left)
	}
	return err
}

// deleteTrash asks each store once, until the leader has deleted the range.
func (b *bank) deleteTrash(ctx context.Context) error {
	r, err := b.scheduler.GetRegion(ctx, mvcc.EncodeKey(trash.From))
	if r == nil {
		return fmt.Errorf("the scheduler names no region: %w", err)
	}
	request := &kvrpcpb.DeleteRangeRequest{
		Context: &kvrpcpb.Context{RegionId: r.Meta.Id, RegionEpoch: r.Meta.RegionEpoch}, StartKey: trash.From, EndKey: trash.To,
	}
	var failures []any
	for _, store := range b.direct {
		response, err := store.KvDeleteRange(ctx, request)
		if err == nil && response.RegionError == nil && response.Error == "" {
			return nil
		}
		failures = append(failures, response, err)
	}
	return fmt.Errorf("no store deletes the range: %v", failures)
}

// requireWatchSeesDeletions twice deletes a range, and watches from a time before that.
func (b *bank) requireWatchSeesDeletions() {
	t := b.t
	t.Helper()
	b.deleting.Lock()
	defer b.deleting.Unlock()
	ctx := within(t, 2*time.Minute)
	now := func() client.Timestamp {
		now, err := b.kv.Now(ctx)
		require.NoError(t, err)
		return now
	}
	hold := func(life time.Duration) bool { // versions live for two seconds here
		at := uint64(now())
		oldest, err := b.scheduler.UpdateServiceSafePoint(ctx, "watch", at, life)
		require.NoError(t, err)
		return oldest <= at
	}
	for !hold(time.Hour) {
		t.Log("the safe point has overtaken the hold")
	}
	defer hold(0)

	for range 2 {
		require.NoError(t, b.fillTrash())
		w := trash
		w.After.Time = now()
		require.NoError(t, b.emptyTrash())
		require.NoError(t, b.put(func(tx *client.Tx) error { return tx.Put([]byte("trash/later"), []byte("value")) }))
		w.Until = now()
		kept := map[string]bool{"trash/key": true}
		for e, err := range b.kv.Watch(ctx, w) {
			require.NoError(t, err)
			if e.Kind == client.EventReset {
				require.Greater(t, e.DeletedAt, w.After.Time)
				clear(kept)
			}
			if e.Kind == client.EventPut {
				kept[string(e.Key)] = true
			}
		}
		require.Equal(t, map[string]bool{"trash/later": true}, kept)
		require.NoError(t, b.emptyTrash())
	}
}
