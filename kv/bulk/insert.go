package bulk

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client"
)

// Judge decides what becomes of a row whose key exists. An error ends the write.
type Judge func(present, wanted Row) (replace bool, err error)

// Insert is like Write for a sorted batch whose range is usually empty. It asks judge about each key
// that exists, which an earlier attempt of this call may have written.
//
// Transactional keys are read and written atomically. Raw keys need a [Claim] for that, under which
// they are never replaced.
func (c Cluster) Insert(ctx context.Context, rows []Row, judge Judge) error {
	bounds := client.Scan{From: rows[0].Key, To: base.NextKey(rows[len(rows)-1].Key)}
	if !c.Transactional {
		return Retry(ctx, func() error {
			missing, err := without(rows, c.rawRows(ctx, bounds), judge)
			if err != nil || len(missing) == 0 {
				return err
			}
			return c.KV.BatchPutTTL(ctx, pairsOf(missing))
		})
	}

	return Retry(ctx, func() error {
		// Each row depends only on its own key, so other keys in the range need not conflict.
		err := c.KV.UpdateWith(ctx, client.TxOptions{SnapshotIsolation: true}, func(tx *client.Tx) error {
			missing, err := without(rows, rowsIn(ctx, tx, bounds), judge)
			if err != nil {
				return err
			}
			return putAll(tx, missing)
		})
		if errors.Is(err, client.ErrTooOld) { // an outage has outlasted a short gc.life-time
			return &client.Unavailable{Op: "write", Cause: err}
		}
		return err
	})
}

// without returns the sorted rows that are not present, or that replace a present one.
func without(rows []Row, present iter.Seq2[Row, error], judge Judge) (missing []Row, _ error) {
	for p, err := range present {
		if err != nil {
			return nil, err
		}
		i, found := slices.BinarySearchFunc(rows, p.Key, func(r Row, key []byte) int { return bytes.Compare(r.Key, key) })
		if !found {
			continue
		}

		replace, err := judge(p, rows[i])
		if err != nil {
			return nil, err
		}
		if !replace {
			missing, rows = append(missing, rows[:i]...), rows[i+1:]
		}
	}

	if len(missing) == 0 {
		return rows, nil
	}
	return append(missing, rows...), nil
}
