package otherhalf

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// maxWait limits how long a check delays its request.
const maxWait = time.Second

var firstKey = client.Scan{Limit: 1, KeyOnly: true}

// Exists reports whether a keyspace has both a raw and a transactional half.
func Exists(k client.Keyspace) bool { return k.V2 && k.Kind == "" }

// HasAllKeys reports whether the half that txn selects is empty while the other has keys. Call it
// before the request, which may write the half's first key. It takes at most a quarter of the time
// that ctx has left. After an error it returns false: the request itself reports what is wrong.
func HasAllKeys(ctx context.Context, c *client.Client, txn bool) bool {
	limit := maxWait
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/4)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	// The raw half comes first. It needs no timestamp, and settles the matter for every request to
	// the only half in use.
	raw, err := c.Scan(ctx, firstKey)
	if err != nil || txn != (len(raw) > 0) {
		return false
	}

	for _, err := range c.Internal().Peek(ctx, firstKey) {
		return err == nil && !txn
	}
	return txn
}
