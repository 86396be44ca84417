//go:build linux

package standby

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/lock"
)

// A lockHolder takes one lock again and again, and checks its fencing tokens across both sites. Only
// one load may use it at a time.
type lockHolder struct {
	t         *testing.T
	lastToken uint64
}

// turns returns a step that acquires the lock, writes under it, and releases it.
func (h *lockHolder) turns(c *client.Client) step {
	return func(ctx context.Context) error {
		held, err := lock.Acquire(ctx, c, "lock/closing", lock.Options{TTL: 3 * time.Second})
		if err != nil {
			return err
		}

		if held.Token() <= h.lastToken {
			h.t.Errorf("the fencing token %d follows %d", held.Token(), h.lastToken)
		}
		h.lastToken = held.Token()

		err = held.Update(ctx, func(tx *client.Tx) error {
			return tx.Put([]byte("closed-by"), fmt.Append(nil, held.Token()))
		})
		return errors.Join(err, held.Release())
	}
}
