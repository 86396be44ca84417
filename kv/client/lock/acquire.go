package lock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

const (
	defaultTTL = 15 * time.Second
	minTTL     = time.Second
)

// Options configures a lock. The zero value selects the defaults.
type Options struct {
	// TTL is how long the lock outlives a holder that has crashed. A live holder keeps it through an
	// outage of up to half this time. The default is 15 seconds, and the minimum is one second.
	TTL time.Duration
}

// Acquire waits until it holds the lock, also through outages of the cluster. ctx limits only the
// wait: the caller must call [Lock.Release]. Acquire fails if the key exists without a deadline.
//
// If ctx ends during a commit, Acquire takes up to five more seconds to undo it.
func Acquire(ctx context.Context, c *client.Client, name string, o Options) (*Lock, error) {
	return Campaign(ctx, c, name, processName(), o)
}

// TryAcquire is like [Acquire], but returns [ErrHeld] instead of waiting for another holder, and
// waits for the cluster only within the client's budget. After any error the caller does not hold
// the lock. After an unknown outcome, nobody may be able to acquire it for one TTL.
func TryAcquire(ctx context.Context, c *client.Client, name string, o Options) (*Lock, error) {
	return try(ctx, c, name, processName(), o)
}

// Campaign is like [Acquire], and makes [Leader] and [Observe] report candidate, which is typically
// an address. The caller leads until [Lock.Context] ends, and resigns with [Lock.Release].
func Campaign(ctx context.Context, c *client.Client, name, candidate string, o Options) (*Lock, error) {
	if candidate == "" {
		return nil, &client.Refused{Op: "campaign", Reason: "the candidate is empty; give a name or an address"}
	}

	var last error
	for range possibleChanges(ctx, c, name) {
		l, err := try(ctx, c, name, candidate, o)
		switch {
		case err == nil:
			return l, nil
		case ctx.Err() != nil:
			last = cmp.Or(last, err)
		case errors.Is(err, ErrHeld), errors.Is(err, ErrLost), isTemporary(err):
			last = err
		default:
			return nil, err
		}
	}
	return nil, &client.Canceled{Op: "wait for the lock", Cause: ctx.Err(), Last: last}
}

// processName tells an operator who holds a lock.
func processName() string {
	host, _ := os.Hostname() // the value is unique without it
	return fmt.Sprintf("%s/%d", host, os.Getpid())
}

// try makes one attempt. Each has a new value, so a value belongs to one token.
func try(ctx context.Context, c *client.Client, name, holder string, o Options) (l *Lock, _ error) {
	ttl := cmp.Or(o.TTL, defaultTTL)
	if ttl < minTTL {
		return nil, &client.Refused{Op: "lock", Reason: fmt.Sprintf("the TTL is %v; give at least %v", ttl, minTTL)}
	}

	err := c.Internal().OnSite(ctx, func(serving context.Context, site *client.Client) (err error) {
		k := claim{client: site, caller: c, key: []byte(name), value: newValue(holder), ttl: ttl}
		l, err = k.acquire(ctx, serving)
		return err
	})
	return l, err
}

// acquire returns a lock that is lost when serving ends.
func (k claim) acquire(ctx, serving context.Context) (*Lock, error) {
	token, sent, err := k.create(ctx)
	if client.IsOutcomeUnknown(err) {
		_ = k.remove(ctx) // otherwise the key expires
	}
	if err != nil {
		return nil, err
	}

	// A slow commit has used up the holder's time, and the key may even have expired.
	if time.Since(sent) > k.renewAfter() {
		sent, err = k.renew(ctx)
	}
	if err == nil && time.Since(sent) > k.giveUpAfter() {
		err = fmt.Errorf("%w: the cluster responds too slowly for a TTL of %v", ErrLost, k.ttl)
	}
	if err != nil {
		_ = k.remove(ctx) // otherwise the key expires
		return nil, err
	}
	return hold(ctx, serving, k, token, sent), nil
}
