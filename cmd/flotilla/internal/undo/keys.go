package undo

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// parallelHistories is the number of keys whose versions are requested at once.
const parallelHistories = 32

// writeKeys writes a batch. It divides the batch after a conflict, and finally waits for the lock of
// a single key, so that busy clients cannot starve it.
func (j *Job) writeKeys(ctx context.Context, batch []change) error {
	err := bulk.Retry(ctx, func() error {
		if len(batch) == 1 {
			return j.writeLocked(ctx, batch)
		}

		// Each change depends only on its own key, so the keys that are left alone need no locks.
		tx, err := j.cluster.KV.BeginWith(ctx, client.TxOptions{SnapshotIsolation: true})
		if err != nil {
			return err
		}
		if err := j.writeIn(ctx, tx, batch); err != nil {
			return err
		}
		return tx.Commit(ctx)
	})
	if len(batch) == 1 || !errors.Is(err, client.ErrConflict) {
		return err
	}

	half := len(batch) / 2
	if err := j.writeKeys(ctx, batch[:half]); err != nil {
		return err
	}
	return j.writeKeys(ctx, batch[half:])
}

func (j *Job) writeLocked(ctx context.Context, single []change) error {
	return j.cluster.KV.UpdateWith(ctx, client.TxOptions{Pessimistic: true}, func(tx *client.Tx) error {
		if _, _, err := tx.GetForUpdate(ctx, single[0].Key); err != nil {
			return err
		}
		return j.writeIn(ctx, tx, single)
	})
}

// writeIn writes the keys that have no version after the preview, and marks the others.
//
// The order matters. The read waits for the transactions that commit before tx began, so the
// histories then have their versions. Any later transaction conflicts with tx.
func (j *Job) writeIn(ctx context.Context, tx *client.Tx, batch []change) error {
	keys := make([][]byte, len(batch))
	for i, c := range batch {
		keys[i] = c.Key
	}
	present, err := tx.BatchGetEntries(ctx, keys)
	if err != nil {
		return err
	}

	var pending []*change
	for i := range batch {
		c := &batch[i]
		c.kept = false
		if expiredBy(c.Entry, expiryTime(tx.StartTS())) { // since the preview
			c.Entry = client.Entry{Key: c.Key}
		}
		if !same(c.Entry, present[i]) { // an earlier attempt may have written it
			pending = append(pending, c)
		}
	}

	commits, err := j.lastCommits(ctx, pending)
	for i := 0; i < len(pending) && err == nil; i++ {
		switch c := pending[i]; {
		case commits[i] > j.Previewed:
			c.kept = true
		case c.Value == nil:
			err = tx.Delete(c.Key)
		default:
			err = tx.PutUntil(c.Key, c.Value, c.Deadline)
		}
	}
	return err
}

// lastCommits returns the time of each key's last put or deletion. 0 stands for none since the preview.
func (j *Job) lastCommits(ctx context.Context, changes []*change) ([]client.Timestamp, error) {
	commits := make([]client.Timestamp, len(changes))
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(parallelHistories)
	for i, c := range changes {
		group.Go(func() (err error) {
			commits[i], err = j.lastCommit(running, c.Key)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}

	// A key without versions may have lost a recent one, to garbage collection or a range deletion.
	// Either makes a read of the preview's snapshot fail.
	if first := slices.Index(commits, 0); first >= 0 {
		for _, err := range j.rowsAt(j.Previewed)(ctx, changes[first].Key, base.NextKey(changes[len(changes)-1].Key)) {
			if err != nil {
				return nil, err
			}
		}
	}
	return commits, nil
}

func (j *Job) lastCommit(ctx context.Context, key []byte) (client.Timestamp, error) {
	isVersion := func(r client.Record) bool { return r.Effect == client.EffectPut || r.Effect == client.EffectDelete }

	h, more, err := j.cluster.KV.Internal().RecentHistory(ctx, key, 1)
	if more && !slices.ContainsFunc(h.Records, isVersion) {
		h, err = j.cluster.KV.History(ctx, key) // this has the newest version, whatever it omits
	}

	if i := slices.IndexFunc(h.Records, isVersion); i >= 0 {
		return h.Records[i].Commit, err
	}
	return 0, err
}
