package core

import (
	"cmp"
	"context"
	"fmt"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// rawDeleteGroup is the number of raw keys that the deletion of a prefix sends at a time.
const rawDeleteGroup = 1024

func (c *Call) deletePrefix(ctx context.Context, t target,
	req *gatewaypb.DeleteRequest) (*gatewaypb.DeleteResponse, error) {
	if len(req.Key)+len(req.IfMatch)+len(req.IfNoneMatch) > 0 {
		return nil, Invalid("the deletion of a prefix takes neither a key nor conditions: leave them out")
	}
	if err := cmp.Or(t.checkKey(req.Prefix), c.hold(pageBytes)); err != nil {
		return nil, err
	}

	var (
		deleted int
		commit  client.Timestamp
		err     error
	)
	if t.txn {
		deleted, commit, err = t.kv.Txn().DeletePrefix(ctx, req.Prefix)
	} else {
		deleted, err = deleteRawPrefix(ctx, t.kv, req.Prefix)
	}

	if err != nil && deleted > 0 { // any other code would promise that the call had no effect
		cause := fmt.Errorf("%d keys were deleted, and the same request deletes the rest: %w", deleted, err)
		return nil, &client.OutcomeUnknown{Op: "delete prefix", Cause: cause}
	}
	return &gatewaypb.DeleteResponse{Deleted: uint64(deleted), CommitTs: uint64(commit)}, err
}

// deleteRawPrefix deletes key by key. The deletion of a range would not count the keys, and its
// error would not say whether it had an effect.
func deleteRawPrefix(ctx context.Context, kv *client.Client, prefix []byte) (deleted int, err error) {
	scan := client.Prefix(prefix)
	scan.KeyOnly, scan.Limit = true, rawDeleteGroup
	for {
		pairs, err := kv.Scan(ctx, scan)
		if err != nil || len(pairs) == 0 {
			return deleted, err
		}

		changes := make([]change, len(pairs))
		for i, p := range pairs {
			changes[i].key = p.Key
		}
		if err := sendAll(ctx, kv, changes); err != nil {
			return deleted, err
		}

		deleted += len(pairs)
		if len(pairs) < rawDeleteGroup {
			return deleted, nil
		}
		_, scan.From = client.KeyRange(pairs[len(pairs)-1].Key)
	}
}
