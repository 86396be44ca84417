package client

import (
	"bytes"
	"context"
	"strconv"
)

// Increment adds delta to the decimal integer that key holds, and returns the sum. A missing key
// counts as 0, and an existing one keeps its deadline. Increment returns [*Refused] if the value is
// not an integer of 64 bits, or if the sum is not.
//
// It reads the key like [Tx.GetForUpdate]. So if many clients increment one key, use a pessimistic
// transaction, as [TxnKeys.Increment] does.
func (tx *Tx) Increment(ctx context.Context, key []byte, delta int64) (int64, error) {
	const op = "increment"
	old, err := tx.getForUpdate(ctx, op, key)
	if err != nil {
		return 0, err
	}

	var n int64
	if old.Value != nil {
		// A value that comes from a file or a pipe often ends with a newline.
		if n, err = strconv.ParseInt(string(bytes.TrimSpace(old.Value)), 10, 64); err != nil {
			return 0, refused(op, "the key's value is not a decimal integer of 64 bits: put a number, or delete the key")
		}
	}

	sum := n + delta
	if (sum < n) != (delta < 0) {
		return 0, refused(op, "the sum would overflow an integer of 64 bits")
	}
	return sum, tx.put(key, strconv.AppendInt(nil, sum, 10), old.lifetime)
}
