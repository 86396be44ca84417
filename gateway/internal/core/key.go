package core

import (
	"cmp"
	"context"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// Get reads one key.
func (c *Call) Get(ctx context.Context, req *gatewaypb.GetRequest) (*gatewaypb.GetResponse, error) {
	return serve(ctx, c, req, func(ctx context.Context, t target) (_ *gatewaypb.GetResponse, err error) {
		key := req.Key
		var when moment
		if req.Past != nil {
			if len(key) > 0 {
				return nil, Invalid("the request has both key and past: give the key only in past")
			}
			if req.Latest {
				return nil, Invalid("the request has both latest and a time to read at: give only one")
			}
			key = req.Past.Key
			if when, err = c.past(ctx, t, req.Past.At); err != nil {
				return nil, err
			}
		}
		if err := t.checkKey(key); err != nil {
			return nil, err
		}

		var e client.Entry
		switch {
		case t.txn && req.Latest:
			e, _, err = t.kv.Txn().GetLatestEntry(ctx, key)
			err = cmp.Or(err, c.hold(len(e.Value)))
		case t.txn:
			err = t.view(ctx, when.at, func(tx *client.Tx) (err error) {
				e, _, err = tx.GetEntry(ctx, key)
				return cmp.Or(err, c.hold(len(e.Value)))
			})
		default:
			e.Value, err = c.get(ctx, t.kv, key)
		}
		if err != nil || e.Value == nil {
			return nil, cmp.Or(err, errNotFound)
		}

		resp := &gatewaypb.GetResponse{Value: e.Value, Etag: etagOf(e.Value), CommitTs: uint64(e.Commit)}
		resp.TtlSeconds, resp.Deadline = describeDeadline(e.Deadline)
		return resp, nil
	})
}

// getter is a transaction, or a client for raw keys. The value of a missing key is nil.
type getter interface {
	Get(ctx context.Context, key []byte) ([]byte, bool, error)
}

func (c *Call) get(ctx context.Context, from getter, key []byte) ([]byte, error) {
	value, _, err := from.Get(ctx, key)
	return value, cmp.Or(err, c.hold(len(value)))
}

// Put writes one key if the request's conditions hold.
func (c *Call) Put(ctx context.Context, req *gatewaypb.PutRequest) (*gatewaypb.PutResponse, error) {
	return serve(ctx, c, req, func(ctx context.Context, t target) (*gatewaypb.PutResponse, error) {
		if err := checkValue(req.Value, req.TtlSeconds); err != nil {
			return nil, err
		}
		commit, err := c.write(ctx, t, put(req.Key, req.Value, req.TtlSeconds), precondition{req.IfMatch, req.IfNoneMatch})
		return &gatewaypb.PutResponse{Etag: etagOf(req.Value), CommitTs: uint64(commit)}, err
	})
}

// Delete removes one key if the request's conditions hold, or all keys with a prefix.
func (c *Call) Delete(ctx context.Context, req *gatewaypb.DeleteRequest) (*gatewaypb.DeleteResponse, error) {
	return serve(ctx, c, req, func(ctx context.Context, t target) (*gatewaypb.DeleteResponse, error) {
		if len(req.Prefix) > 0 {
			return c.deletePrefix(ctx, t, req)
		}

		commit, err := c.write(ctx, t, change{key: req.Key}, precondition{req.IfMatch, req.IfNoneMatch})
		return &gatewaypb.DeleteResponse{CommitTs: uint64(commit)}, err
	})
}

// write changes one key, and returns the time of the commit, or 0 for a raw key.
func (c *Call) write(ctx context.Context, t target, ch change, p precondition) (client.Timestamp, error) {
	switch err := cmp.Or(t.checkKey(ch.key), checkETags(p.ifMatch...), checkETags(p.ifNoneMatch...)); {
	case err != nil:
		return 0, err
	case !t.txn && p.empty():
		return 0, ch.send(ctx, t.kv)
	case !t.txn:
		return 0, c.swap(ctx, t.kv, ch, p)
	case p.empty():
		return c.update(ctx, t, &lockPlan{writeOnly: true}, func(tx *client.Tx) error { return ch.addTo(tx) })
	}

	return c.update(ctx, t, &lockPlan{keys: [][]byte{ch.key}}, func(tx *client.Tx) error {
		value, err := c.get(ctx, tx, ch.key)
		if err := cmp.Or(err, p.check(value)); err != nil {
			return err
		}
		return ch.addTo(tx)
	})
}

// swap changes a raw key on a condition. A store compares values and not ETags, so the gateway checks
// a value first, and the store then ensures that the key still has it.
func (c *Call) swap(ctx context.Context, kv *client.Client, ch change, p precondition) error {
	value, err := c.get(ctx, kv, ch.key)
	for err == nil {
		var result client.Swap
		switch err = p.check(value); {
		case err != nil:
		case ch.value != nil:
			result, err = kv.CompareAndSwap(ctx, ch.key, value, ch.value, ch.ttl)
		case value != nil:
			result, err = kv.CompareAndDelete(ctx, ch.key, value)
		default: // there is nothing to delete
			return nil
		}
		if result.Swapped {
			return nil
		}
		value = result.Previous
	}
	return err
}

// change is a put or a delete.
type change struct {
	key, value []byte // the value of a delete is nil
	ttl        time.Duration
}

func put(key, value []byte, ttlSeconds uint64) change {
	if value == nil {
		value = []byte{}
	}
	return change{key: key, value: value, ttl: time.Duration(ttlSeconds) * time.Second}
}

func (ch change) addTo(s source) error {
	if ch.value == nil {
		return s.Delete(ch.key)
	}
	return s.PutTTL(ch.key, ch.value, ch.ttl)
}

func (ch change) send(ctx context.Context, kv *client.Client) error {
	if ch.value == nil {
		return kv.Delete(ctx, ch.key)
	}
	return kv.PutTTL(ctx, ch.key, ch.value, ch.ttl)
}
