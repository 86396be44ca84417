package core

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/proto/kind"
)

var errRawByDefault = errcode.New(errcode.WrongDataKind,
	"this keyspace has raw and transactional keys, which are separate: set txn to true here, and in every other request for the same keys")

// Txn checks conditions and runs operations in one serializable transaction.
func (c *Call) Txn(ctx context.Context, req *gatewaypb.TxnRequest) (*gatewaypb.TxnResponse, error) {
	return serve(ctx, c, req, func(ctx context.Context, t target) (*gatewaypb.TxnResponse, error) {
		if err := t.needTransactions(); err != nil {
			return nil, err
		}
		var sum totals
		if err := cmp.Or(
			checkList(&sum, "conditions", req.Conditions, t.checkCondition),
			checkList(&sum, "success", req.Success, t.checkOperation),
			checkList(&sum, "failure", req.Failure, t.checkOperation),
		); err != nil {
			return nil, err
		}
		return c.transact(ctx, t, req)
	})
}

// needTransactions selects transactional keys, unless a get with the same fields would read others.
func (t *target) needTransactions() error {
	switch {
	case t.txn || t.undecided:
		t.txn = true
		return nil
	case t.only == kind.Raw:
		return errRawKeyspace
	case t.v2:
		return errRawByDefault
	}
	return errRawCluster
}

func (c *Call) transact(ctx context.Context, t target, req *gatewaypb.TxnRequest) (*gatewaypb.TxnResponse, error) {
	resp := &gatewaypb.TxnResponse{}
	at, err := t.update(ctx, func(tx *client.Tx) (err error) {
		r := &reader{call: c, from: tx}
		if resp.Succeeded, err = r.allHold(ctx, req.Conditions); err != nil {
			return err
		}
		ops := req.Failure
		if resp.Succeeded {
			ops = req.Success
		}
		var changes []change
		if resp.Results, changes, err = r.evaluate(ctx, ops); err != nil {
			return err
		}
		for _, ch := range changes {
			if err := ch.addTo(tx); err != nil {
				return err
			}
		}
		return nil
	})
	resp.Position = c.service.position(t, at)
	return resp, err
}

func (r *reader) allHold(ctx context.Context, conditions []*gatewaypb.Condition) (bool, error) {
	keys := make([][]byte, len(conditions))
	for i, c := range conditions {
		keys[i] = c.Key
	}
	values, err := r.read(ctx, keys)
	if err != nil {
		return false, err
	}
	return slices.EqualFunc(conditions, values, holds), nil
}

func holds(c *gatewaypb.Condition, value []byte) bool {
	switch test := c.Test.(type) {
	case *gatewaypb.Condition_Exists:
		return test.Exists == (value != nil)
	case *gatewaypb.Condition_Etag:
		return matches(value, test.Etag)
	}
	return value != nil && bytes.Equal(value, c.GetValue())
}

// update runs a serializable transaction, and returns the time of its commit, or of its snapshot if it
// only reads. The caller could not settle an unknown outcome, so the gateway tries to.
func (t target) update(ctx context.Context, fn func(*client.Tx) error) (client.Timestamp, error) {
	var last *client.Tx
	err := t.kv.UpdateWith(ctx, client.TxOptions{Serializable: true}, func(tx *client.Tx) error {
		last = tx
		return fn(tx)
	})
	if err == nil {
		return cmp.Or(last.CommitTS(), last.StartTS()), nil
	}
	if !client.IsOutcomeUnknown(err) {
		return 0, err
	}
	switch commit, unsettled := t.kv.Settle(ctx, err); {
	case unsettled != nil:
		return 0, err
	case commit == 0:
		return 0, unavailable("the commit was interrupted, and has been rolled back: try again")
	default:
		return commit, nil
	}
}
