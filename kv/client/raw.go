package client

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/kv/client/internal/wire"
)

// Pair is a key and its value.
type Pair struct{ Key, Value []byte }

func (c *Client) rawGet(ctx context.Context, key []byte) (value []byte, found bool, err error) {
	in, err := c.rawKeys(ctx)
	if err != nil {
		return nil, false, err
	}
	cmd := &wire.RawGet{Key: in.Whole(key)}
	a, _, err := c.do(ctx, c.at(in.Bound(cmd.Key), cmd))
	if err != nil {
		return nil, false, err
	}
	get := a.(*kvrpcpb.RawGetResponse)
	if err := refusedWith(cmd.Name(), get.Error, get); err != nil || get.NotFound {
		return nil, false, err
	}
	return present(get.Value), true, nil
}

func (c *Client) rawPut(ctx context.Context, key, value []byte, ttl time.Duration) error {
	seconds, err := ttlSeconds("put", ttl)
	if err != nil {
		return err
	}
	if err := checkSize("put", len(key)+len(value)); err != nil {
		return err
	}
	in, err := c.rawKeys(ctx)
	if err != nil {
		return err
	}
	cmd := &wire.RawPut{TTL: seconds}
	cmd.Key, cmd.Value = in.Pair(key, value)
	a, _, err := c.do(ctx, c.at(in.Bound(cmd.Key), cmd))
	if err != nil {
		return err
	}
	response := a.(*kvrpcpb.RawPutResponse)
	return refusedWith(cmd.Name(), response.Error, response)
}

func (c *Client) rawDelete(ctx context.Context, key []byte) error {
	in, err := c.rawKeys(ctx)
	if err != nil {
		return err
	}
	cmd := &wire.RawDelete{Key: in.Whole(key)}
	a, _, err := c.do(ctx, c.at(in.Bound(cmd.Key), cmd))
	if err != nil {
		return err
	}
	response := a.(*kvrpcpb.RawDeleteResponse)
	return refusedWith(cmd.Name(), response.Error, response)
}

// GetKeyTTL returns the remaining time to live of a raw key, or 0 if the key does not expire. The
// time is rounded down to whole seconds, but is at least one second.
func (c *Client) GetKeyTTL(ctx context.Context, key []byte) (ttl time.Duration, found bool, err error) {
	if c.pair != nil {
		return onSite2(ctx, c, func(c *Client) (time.Duration, bool, error) { return c.GetKeyTTL(ctx, key) })
	}
	seconds, found, err := c.secondsLeft(ctx, key)
	return rawTimeLeft(seconds), found, c.advise(err, "Tx.GetEntry in Client.View")
}

// secondsLeft returns the time to live of key as its store reports it.
func (c *Client) secondsLeft(ctx context.Context, key []byte) (seconds uint64, found bool, err error) {
	in, err := c.rawKeys(ctx)
	if err != nil {
		return 0, false, err
	}
	cmd := &wire.RawTTL{Key: in.Whole(key)}
	a, _, err := c.do(ctx, c.at(in.Bound(cmd.Key), cmd))
	if err != nil {
		return 0, false, err
	}
	answer := a.(*kvrpcpb.RawGetKeyTTLResponse)
	if err := refusedWith(cmd.Name(), answer.Error, answer); err != nil || answer.NotFound {
		return 0, false, err
	}
	return answer.Ttl, true, nil
}

// Swap is the result of [Client.CompareAndSwap] and [Client.CompareAndDelete]. Previous is the key's
// value before the call, or nil if the key did not exist.
type Swap struct {
	Swapped  bool
	Previous []byte
}

// CompareAndSwap sets a raw key to value if its current value equals previous. A nil previous
// requires that the key does not exist. The ttl works as in [Client.PutTTL].
func (c *Client) CompareAndSwap(ctx context.Context, key, previous, value []byte, ttl time.Duration) (Swap, error) {
	if c.pair != nil {
		return onSite1(ctx, c, func(c *Client) (Swap, error) { return c.CompareAndSwap(ctx, key, previous, value, ttl) })
	}
	seconds, err := ttlSeconds("compare and swap", ttl)
	if err != nil {
		return Swap{}, err
	}
	swap, err := c.swap(ctx, &wire.RawSwap{TTL: seconds}, key, previous, value)
	return swap, c.advise(err, "Client.Txn().CompareAndSwap")
}

// CompareAndDelete removes a raw key if its current value equals previous. A nil previous requires
// that the key does not exist.
func (c *Client) CompareAndDelete(ctx context.Context, key, previous []byte) (Swap, error) {
	if c.pair != nil {
		return onSite1(ctx, c, func(c *Client) (Swap, error) { return c.CompareAndDelete(ctx, key, previous) })
	}
	swap, err := c.swap(ctx, &wire.RawSwap{Delete: true}, key, previous, nil)
	return swap, c.advise(err, "Client.Txn().CompareAndDelete")
}

func (c *Client) swap(ctx context.Context, cmd *wire.RawSwap, key, previous, value []byte) (Swap, error) {
	if err := checkSize(cmd.Name(), len(key)+len(previous)+len(value)); err != nil {
		return Swap{}, err
	}
	in, err := c.rawKeys(ctx)
	if err != nil {
		return Swap{}, err
	}
	cmd.Previous = bytes.Clone(previous)
	cmd.Key, cmd.Value = in.Pair(key, value)
	a, _, err := c.do(ctx, c.at(in.Bound(cmd.Key), cmd))
	if err != nil {
		return Swap{}, err
	}
	answer := a.(*kvrpcpb.RawCASResponse)
	if err := refusedWith(cmd.Name(), answer.Error, answer); err != nil {
		return Swap{}, err
	}
	swap := Swap{Swapped: answer.Succeed}
	if !answer.PreviousNotExist {
		swap.Previous = present(answer.PreviousValue)
	}
	return swap, nil
}

// at targets the region that holds key, which has the form of region bounds.
func (c *Client) at(key []byte, cmd command) target {
	return target{
		name:    cmd.Name(),
		find:    func(ctx context.Context) (*region, error) { return c.regions.Locate(ctx, key) },
		command: func(*region) command { return cmd },
	}
}

// present returns value as a non-nil slice. The protocol does not distinguish empty from nil.
func present(value []byte) []byte {
	if value == nil {
		return []byte{}
	}
	return value
}

// refused converts a response's error text to nil, *Refused or *OutcomeUnknown. Stores report an
// unknown outcome as text, because other clients would retry after a region error.
func refused(op, text string) error { return refusedWith(op, text, nil) }

// refusedWith is like refused, and also reads the cause in the message that has the text.
func refusedWith(op, text string, message any) error {
	switch {
	case text == "":
		return nil
	case strings.Contains(text, phrase.Undetermined):
		return &OutcomeUnknown{Op: op, Cause: errors.New(text)}
	}
	return newRefused(op, text, message)
}

func newRefused(op, text string, message any) *Refused {
	return &Refused{Op: op, Reason: text, sent: keyspace.Cause(extpb.Rejection(message).Cause())}
}
