package client

import (
	"context"
	"errors"
	"strings"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// isErased reports whether a store has rejected a request because a range deletion may have removed
// the records of an earlier attempt.
func isErased(err error) bool {
	r, ok := errors.AsType[*Refused](err)
	return ok && strings.Contains(r.Reason, phrase.Erased)
}

// erasedOutcome matches ErrTooOld, by which the callers of Settle know that asking again is useless.
type erasedOutcome struct{ error }

func (erasedOutcome) Is(target error) bool { return target == ErrTooOld }

// checkNotErased is like checkNotCollected for a range deletion. Only a verified scan reports one.
func (c *Client) checkNotErased(ctx context.Context, start uint64, primary []byte) error {
	keys := wire.RawScan{Start: primary, End: base.NextKey(primary), Limit: 1, Verify: true}
	a, _, err := c.do(ctx, c.atKey(primary, &wire.Scan{RawScan: keys, At: start}))
	if err != nil {
		return err
	}

	if extpb.ScanResponse(a.(*kvrpcpb.ScanResponse)).DeletedAt() != 0 {
		return erasedOutcome{&phrase.ErasedError{Start: start}}
	}
	_, err = blockingLocks("settle", wire.KeyErrors(a)...)
	return err
}
