package core

import (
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
		if err := t.checkTxn(req); err != nil {
			return nil, err
		}
		return c.transact(ctx, t, req)
	})
}

// TxnAt runs gets on the snapshot of an earlier time, so that several requests can read one snapshot.
func (c *Call) TxnAt(ctx context.Context, req *gatewaypb.TxnRequest, at string) (*gatewaypb.TxnResponse, error) {
	return serve(ctx, c, req, func(ctx context.Context, t target) (*gatewaypb.TxnResponse, error) {
		if len(req.Conditions)+len(req.Failure) > 0 || slices.ContainsFunc(req.Success, isWrite) {
			return nil, Invalid("a transaction with at can only read: give gets in success, and nothing else")
		}
		when, err := c.past(ctx, t, at)
		if err != nil {
			return nil, err
		}
		if err := t.checkTxn(req); err != nil {
			return nil, err
		}

		resp := &gatewaypb.TxnResponse{Succeeded: true, Position: c.service.position(t, when.at)}
		err = t.view(ctx, when.at, func(tx *client.Tx) (err error) {
			resp.Results, err = (&reader{call: c, from: tx, tx: tx}).evaluate(ctx, req.Success)
			return err
		})
		return resp, err
	})
}

func (t target) checkTxn(req *gatewaypb.TxnRequest) error {
	var sum totals
	return cmp.Or(
		checkList(&sum, "conditions", req.Conditions, t.checkCondition),
		checkList(&sum, "success", req.Success, t.checkOperation),
		checkList(&sum, "failure", req.Failure, t.checkOperation),
	)
}

// needTransactions returns an error unless the request works on transactional keys.
func (t target) needTransactions() error {
	switch {
	case t.txn:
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
	plan := planLocks(req)
	at, err := c.update(ctx, t, &plan, func(tx *client.Tx) (err error) {
		r := &reader{call: c, from: tx, tx: tx}
		defer func() { plan.addRangeKeys(r.rangeKeys) }()

		if resp.Succeeded, err = r.allHold(ctx, t, req.Conditions); err != nil {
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
	if err == nil && haveWritten(ran, resp.Results) {
		resp.CommitTs = uint64(at)
	}
	return resp, err
}
