package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

// resolveBatch is the most locks that txn locks --resolve holds in memory.
const resolveBatch = 256

// resolution ends the locks of the listed transactions that are no longer alive.
type resolution struct {
	client *client.Client
	dead   map[client.Timestamp]*lockHolder
}

// resolveLocks ends the locks of the holders that are not alive, and returns how many have ended.
// It notes in each holder the locks that remain, and why.
func resolveLocks(ctx context.Context, c *client.Client, locks iter.Seq2[client.Lock, error], holders []lockHolder) (ended int, err error) {
	r := resolution{client: c, dead: map[client.Timestamp]*lockHolder{}}
	for i := range holders {
		if h := &holders[i]; !h.mayBeAlive {
			r.dead[client.Timestamp(h.Start)] = h
			ended += h.Locks
		}
	}
	var batch []client.Lock
	for l, err := range locks {
		if err == nil && r.dead[l.Start] != nil {
			if batch = append(batch, l); len(batch) == resolveBatch {
				batch, err = nil, r.resolve(ctx, batch)
			}
		}
		if err != nil {
			return 0, err
		}
	}
	if err := r.resolve(ctx, batch); err != nil {
		return 0, err
	}
	for l, err := range locks {
		if err != nil {
			return 0, err
		}
		if h := r.dead[l.Start]; h != nil {
			h.Remaining++
			ended--
		}
	}
	return max(0, ended), nil
}

// resolve ends some locks, one transaction after the other, so that a refusal affects only one.
func (r *resolution) resolve(ctx context.Context, locks []client.Lock) error {
	for len(locks) > 0 {
		start := locks[0].Start
		another := func(l client.Lock) bool { return l.Start != start }
		alive, err := r.client.Internal().ResolveLocks(ctx, slices.DeleteFunc(slices.Clone(locks), another))
		switch h := r.dead[start]; {
		case errors.Is(err, client.ErrConflict), errors.As(err, new(*client.Refused)):
			h.Unresolved = err.Error()
		case err != nil:
			return err
		case alive > 0 && h.Unresolved == "":
			h.Unresolved = "the key that decides it has a lock that has not expired"
		}
		locks = slices.DeleteFunc(locks, func(l client.Lock) bool { return !another(l) })
	}
	return nil
}

// reportResolved names the transactions whose locks remain, and returns an error if there are any.
func reportResolved(con *command.Console, ended int, holders []lockHolder) error {
	con.Notef("resolved %s", command.Count(ended, "lock"))
	var first uint64
	left := 0
	for _, h := range holders {
		if h.Remaining > 0 {
			con.Notef("transaction %d still holds %s: %s", h.Start, command.Count(h.Remaining, "lock"), cmp.Or(h.Unresolved, "its client has written them meanwhile"))
			first, left = cmp.Or(first, h.Start), left+1
		}
	}
	if left == 0 {
		return nil
	}
	return command.Advise(command.NotMet(command.Count(left, "transaction")+" could not be ended"), fmt.Sprintf("flotilla txn end %d --dry-run", first))
}
