package txhook

import "context"

// LockWrites locks the keys that a pessimistic *client.Tx has written or must protect, so that its
// commit waits for no other transaction. It fails if the transaction has written or locked the key
// guard. Package client sets it.
var LockWrites func(ctx context.Context, tx any, guard []byte) error
