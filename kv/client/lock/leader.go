package lock

import (
	"context"
	"crypto/rand"
	"fmt"
	"iter"
	"regexp"

	"github.com/flotillakv/flotilla/kv/client"
)

// Leader returns the candidate that holds the lock, or "" if it is free. A holder from [Acquire]
// appears as HOST/PID, and one that does not use this package as the key's whole value. A leader
// that has crashed remains until its lock expires.
func Leader(ctx context.Context, c *client.Client, name string) (string, error) {
	value, err := currentValue(ctx, c, name)
	return holderOf(value), err
}

// Observe delivers the result of [Leader] at once, and again whenever the lock changes hands, even
// to the same candidate. It may skip a state that has already passed. It continues through outages
// until ctx ends. An error is the last item of the sequence.
func Observe(ctx context.Context, c *client.Client, name string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var delivered *string
		for range possibleChanges(ctx, c, name) {
			value, err := currentValue(ctx, c, name)
			unchanged := err == nil && delivered != nil && value == *delivered
			if unchanged || isTemporary(err) {
				continue
			}

			if !yield(holderOf(value), err) || err != nil {
				return
			}
			delivered = &value
		}
		yield("", &client.Canceled{Op: "observe", Cause: ctx.Err()})
	}
}

func currentValue(ctx context.Context, c *client.Client, name string) (value string, err error) {
	err = c.View(ctx, func(tx *client.Tx) error {
		value, err = readValue(ctx, tx, []byte(name))
		return err
	})
	return value, err
}

// uniqueSuffix follows the holder's name in a value. Programs of different releases share locks,
// so the format is fixed.
var uniqueSuffix = regexp.MustCompile(`@[0-9a-f]{32}$`)

func newValue(holder string) string {
	var unique [16]byte
	_, _ = rand.Read(unique[:]) // never fails
	return fmt.Sprintf("%s@%x", holder, unique)
}

// holderOf returns "" only for the empty value.
func holderOf(value string) string {
	if at := uniqueSuffix.FindStringIndex(value); at != nil && at[0] > 0 {
		return value[:at[0]]
	}
	return value
}
