package etcdhistory

import (
	"context"
	"fmt"
	"math"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
)

// CheckLifeTime returns an error if a keyspace must not have its own life time. c is a client of
// all keyspaces.
//
// Gateways of 0.4.0 compact by reading a snapshot that only the cluster's life time keeps. Without
// that snapshot, their journal would grow for ever. They reject an upgraded keyspace.
func CheckLifeTime(ctx context.Context, c *client.Client, id uint32, name string) error {
	var old bool
	err := c.View(ctx, func(tx *client.Tx) (err error) {
		old, err = admitsOldGateways(ctx, tx, id)
		return err
	})

	switch {
	case err != nil:
		return fmt.Errorf("read the format of keyspace %s: %w", name, err)
	case old:
		return errcode.New(errcode.FailedPrecondition, fmt.Sprintf("keyspace %s cannot have its own life time "+
			"while it has the format of 0.4.0, whose gateways would stop compacting it: run flotilla keyspace upgrade %[1]s", name))
	}
	return nil
}

func admitsOldGateways(ctx context.Context, tx *client.Tx, id uint32) (bool, error) {
	fold, _, err := tx.Get(ctx, append(keyspace.Txn.Prefix(id), etcdrow.Fold))
	if err != nil {
		return false, err
	}

	// No gateway serves a keyspace whose row has no numbers, as during a restore.
	var ignored int64
	if _, valid := etcdrow.Parse(fold, &ignored); !valid || fold[0] >= etcdrow.UpgradedVersion {
		return false, nil
	}

	// Until a gateway folds it, the upgrade is only in the journal.
	row, err := lastEntryBelow(ctx, tx, id, math.MaxInt64)
	if err != nil {
		return false, err
	}
	entry, _ := etcdrow.Parse(row, &ignored)
	return len(entry) == 0 || entry[0] < etcdrow.UpgradedVersion, nil
}
