package transaction

import (
	"context"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

// RemoveRange removes the keys in [from, to) that the transaction sees.
func (t *Attempt) RemoveRange(ctx context.Context, from, to []byte) error {
	keys, next, err := FirstKeys(ctx, t.Tx, from, to, max(MaxKeys-t.keys, 0), MaxBytes-t.bytes)
	if err != nil {
		return err
	}
	if next != nil {
		tooMany := command.NotMet("nothing was removed: one transaction removes at most " + Limits("keys"))
		return command.Advise(tooMany, "flotilla kv rm --batches to use several transactions, "+
			"or remove the range in parts, the first with --to "+command.ShellWord(next))
	}
	return t.Remove(keys...)
}

// FirstKeys returns the first keys in [from, to) that fit the limits, and the key after them, or nil.
func FirstKeys(
	ctx context.Context, tx *client.Tx, from, to []byte, maxKeys, maxBytes int,
) (keys [][]byte, next []byte, _ error) {
	size := 0
	for p, err := range tx.Range(ctx, client.Scan{From: from, To: to, KeyOnly: true, Limit: maxKeys + 1}) {
		if err != nil {
			return nil, nil, err
		}
		size += len(p.Key)
		if len(keys) == maxKeys || size > maxBytes {
			return keys, p.Key, nil
		}
		keys = append(keys, p.Key)
	}
	return keys, nil, nil
}
