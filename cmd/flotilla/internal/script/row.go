package script

import (
	"context"
	"iter"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// Row is a key of either kind, as the commands print it.
type Row struct {
	client.Entry       // Value is nil if the key is absent; only a transactional key has a Deadline
	TTL          int64 // seconds; 0 if the key does not expire
}

// Get reads a transactional key.
func Get(ctx context.Context, tx *client.Tx, key []byte) (Row, error) {
	e, _, err := tx.GetEntry(ctx, key)
	return rowOf(tx.StartTS(), e), err
}

// GetLatest reads a transactional key without a timestamp.
func GetLatest(ctx context.Context, c *client.Client, key []byte) (Row, error) {
	e, _, err := c.Txn().GetLatestEntry(ctx, key)
	return rowOf(0, e), err
}

// Rows reads transactional keys.
func Rows(ctx context.Context, tx *client.Tx, s client.Scan) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		tx.Entries(ctx, s)(func(e client.Entry, err error) bool { return yield(rowOf(tx.StartTS(), e), err) })
	}
}

// RawRows converts raw keys.
func RawRows(pairs iter.Seq2[client.PairTTL, error]) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		pairs(func(p client.PairTTL, err error) bool {
			return yield(Row{client.Entry{Key: p.Key, Value: p.Value}, int64(p.TTL / time.Second)}, err)
		})
	}
}

// rowOf rounds the time left up. It counts from the later of this machine's clock and the
// transaction's start, because either may lag, and show more time than the write has asked for.
func rowOf(start client.Timestamp, e client.Entry) Row {
	if e.Deadline.IsZero() {
		return Row{Entry: e}
	}

	now := max(time.Now().UnixMilli()+1, start.Time().UnixMilli()) // rounded up, like a deadline
	return Row{e, max((e.Deadline.UnixMilli()-now+999)/1000, 1)}
}
