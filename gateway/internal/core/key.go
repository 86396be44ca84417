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
		if err := t.checkKey(req.Key); err != nil {
			return nil, err
		}
		var value []byte
		if t.txn {
			err = t.kv.View(ctx, func(tx *client.Tx) (err error) {
				value, err = c.get(ctx, tx, req.Key)
				return err
			})
		} else {
			value, err = c.get(ctx, t.kv, req.Key)
		}
		if err != nil || value == nil {
			return nil, cmp.Or(err, errNotFound)
		}
		return &gatewaypb.GetResponse{Value: value, Etag: etagOf(value)}, nil
	})
}

// source is a transaction, or a client for raw keys. The value of a missing key is nil.
type source interface {
	Get(ctx context.Context, key []byte) ([]byte, bool, error)
	BatchGet(ctx context.Context, keys [][]byte) ([][]byte, error)
}

func (c *Call) get(ctx context.Context, from source, key []byte) ([]byte, error) {
	value, _, err := from.Get(ctx, key)
	return value, cmp.Or(err, c.hold(len(value)))
}

// Put writes one key if the request's conditions hold.
func (c *Call) Put(ctx context.Context, req *gatewaypb.PutRequest) (*gatewaypb.PutResponse, error) {
	return serve(ctx, c, req, func(ctx context.Context, t target) (*gatewaypb.PutResponse, error) {
		if err := t.checkValue(req.Value, req.TtlSeconds); err != nil {
			return nil, err
		}
		err := c.write(ctx, t, put(req.Key, req.Value, req.TtlSeconds), precondition{req.IfMatch, req.IfNoneMatch})
		return &gatewaypb.PutResponse{Etag: etagOf(req.Value)}, err
	})
}

// Delete removes one key if the request's conditions hold.
func (c *Call) Delete(ctx context.Context, req *gatewaypb.DeleteRequest) (*gatewaypb.DeleteResponse, error) {
	return serve(ctx, c, req, func(ctx context.Context, t target) (*gatewaypb.DeleteResponse, error) {
		return &gatewaypb.DeleteResponse{}, c.write(ctx, t, change{key: req.Key}, precondition{req.IfMatch, req.IfNoneMatch})
	})
}

func (c *Call) write(ctx context.Context, t target, ch change, p precondition) error {
	switch err := cmp.Or(t.checkKey(ch.key), checkETags(p.ifMatch...), checkETags(p.ifNoneMatch...)); {
	case err != nil:
		return err
	case t.txn:
		_, err := t.update(ctx, func(tx *client.Tx) error {
			if !p.empty() {
				value, err := c.get(ctx, tx, ch.key)
				if err := cmp.Or(err, p.check(value)); err != nil {
					return err
				}
			}
			return ch.addTo(tx)
		})
		return err
	case p.empty():
		return ch.send(ctx, t.kv)
	}
	return c.swap(ctx, t.kv, ch, p)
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

func (ch change) addTo(tx *client.Tx) error {
	if ch.value == nil {
		return tx.Delete(ch.key)
	}
	return tx.Put(ch.key, ch.value)
}

func (ch change) send(ctx context.Context, kv *client.Client) error {
	if ch.value == nil {
		return kv.Delete(ctx, ch.key)
	}
	return kv.PutTTL(ctx, ch.key, ch.value, ch.ttl)
}
