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
	var ran []*gatewaypb.Operation
	at, err := c.update(ctx, t, planLocks(req), func(tx *client.Tx) (err error) {
		r := &reader{call: c, from: tx}
		if resp.Succeeded, err = r.allHold(ctx, req.Conditions); err != nil {
			return err
		}

		ran = req.Failure
		if resp.Succeeded {
			ran = req.Success
		}
		resp.Results, err = r.evaluate(ctx, ran)
		return err
	})

	resp.Position = c.service.position(t, at)
	if slices.ContainsFunc(ran, isWrite) {
		resp.CommitTs = uint64(at)
	}
	return resp, err
}

func conditionKeys(conditions []*gatewaypb.Condition) [][]byte {
	keys := make([][]byte, len(conditions))
	for i, c := range conditions {
		keys[i] = c.Key
	}
	return keys
}

func (r *reader) allHold(ctx context.Context, conditions []*gatewaypb.Condition) (bool, error) {
	entries, err := r.read(ctx, conditionKeys(conditions))
	if err != nil {
		return false, err
	}
	return slices.EqualFunc(conditions, entries, holds), nil
}

func holds(c *gatewaypb.Condition, e client.Entry) bool {
	switch test := c.Test.(type) {
	case *gatewaypb.Condition_Exists:
		return test.Exists == (e.Value != nil)
	case *gatewaypb.Condition_Etag:
		return matches(e.Value, test.Etag)
	}
	return e.Value != nil && bytes.Equal(e.Value, c.GetValue())
}
