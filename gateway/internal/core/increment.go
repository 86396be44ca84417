package core

import (
	"context"
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/proto/kind"
)

var errRawIncrement = errcode.New(errcode.WrongDataKind, "raw keys have no increment: use a get and a conditional put")

// rejectIncrement advises txn=true only where that works.
func (t target) rejectIncrement() error {
	advice := "a new cluster for transactions, such as flotilla dev"
	switch {
	case t.only == kind.Raw:
		advice = "another keyspace for transactions"
	case t.v2:
		advice = "transactional keys (txn=true)"
	}
	return fmt.Errorf("%w, or %s", errRawIncrement, advice)
}

func isIncrement(op *gatewaypb.Operation) bool { return op.GetOp() == gatewaypb.Operation_INCREMENT }

// Increment runs a transaction whose only operation is an increment.
func (c *Call) Increment(ctx context.Context, keyspace string, txn bool,
	op *gatewaypb.Operation) (*gatewaypb.TxnResponse, error) {
	req := &gatewaypb.TxnRequest{Keyspace: keyspace, Txn: txn, Success: []*gatewaypb.Operation{op}}
	return serve(ctx, c, req, func(ctx context.Context, t target) (*gatewaypb.TxnResponse, error) {
		if err := t.checkOperation(op); err != nil {
			return nil, err
		}
		return c.transact(ctx, t, req)
	})
}

// increment applies an operation. Its time to live applies only to a key that it creates, so that
// the window of a rate counter ends although the requests continue.
func increment(ctx context.Context, in source, op *gatewaypb.Operation) error {
	if op.TtlSeconds > 0 {
		_, found, err := in.GetEntry(ctx, op.Key)
		if err == nil && !found {
			err = put(op.Key, []byte("0"), op.TtlSeconds).addTo(in)
		}
		if err != nil {
			return err
		}
	}

	delta := int64(1)
	if op.Amount != nil {
		delta = op.GetDelta()
	}
	_, err := in.Increment(ctx, op.Key, delta)
	return err
}
