package script

import (
	"bytes"
	"context"
	"errors"

	"github.com/flotillakv/flotilla/kv/client"
)

// readAheadKeys limits the values that wait in memory for their commands.
const readAheadKeys = 32

func (Raw) readAhead(_ context.Context, script []Statement) (int, error) { return len(script), nil }

func (t *InTransaction) readAhead(ctx context.Context, script []Statement) (covered int, err error) {
	t.ahead = nil
	keys, covered := t.nextReads(script)
	if len(keys) < 2 {
		return covered, nil
	}

	if t.Locks {
		_, err = t.Attempt.Tx.BatchGetForUpdate(ctx, keys) // the transaction keeps the values
	} else {
		t.ahead, err = t.Attempt.Tx.BatchGetEntries(ctx, keys)
	}
	if errors.As(err, new(*client.Refused)) {
		return covered, nil // the command with the rejected key reports that, with its line
	}
	return covered, err
}

// nextReads returns keys that the first commands of a script can read together, in the order of
// their reads, and the number of those commands.
//
// The group ends at a range, and at the second read of a key or the read of a written one. Locks are
// awaited in key order, so it also ends where the script has another: its author may have chosen
// that order to avoid deadlocks.
func (t *InTransaction) nextReads(script []Statement) (keys [][]byte, covered int) {
	used := map[string]bool{}
	for i, s := range script {
		reads := s.Reads() && (t.Locks || s.Verb != "incr") // without a lock, incr reads by itself
		switch {
		case len(s.args) == 0, len(keys) == readAheadKeys, i == 0 && !reads:
			return keys, max(i, 1)
		case !reads:
		case used[string(s.args[0])], t.Locks && i > 0 && bytes.Compare(s.args[0], keys[len(keys)-1]) < 0:
			return keys, i
		default:
			keys = append(keys, s.args[0])
		}

		for _, key := range s.args[:s.Commands()] { // only rm has several keys
			used[string(key)] = true
		}

		// A condition may end the script, which must then not have waited for later keys.
		if s.Verb == "cas" || s.Verb == "expect" || s.Verb == "absent" {
			return keys, i + 1
		}
	}
	return keys, len(script)
}
