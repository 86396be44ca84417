package client

import (
	"context"
	"errors"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client/internal/scope"
	"github.com/flotillakv/flotilla/proto/kind"
)

// A keyspace of API V2 tells the client its kind. The client asks the scheduler for the kind of the
// cluster in Dial, and before each plain write while the cluster is undecided. A read does not ask:
// it is a raw request, which finds nothing in an undecided cluster, until a store rejects it.

// usesTransactions reports whether Get, Put and the related methods work on transactional keys.
func (c *Client) usesTransactions() bool {
	switch k := c.scope.Keyspace(); {
	case c.options.RawOnly, c.options.AllKeyspaces:
		return false
	case k != nil && k.Etcd(): // a put would damage etcd's rows, and a get would show them
		return false
	case k != nil && k.V2():
		return k.Kind == kind.Transactional
	}
	return c.transactionalCluster.Load()
}

// write runs a plain write as a raw request or as a transaction. The first write of a cluster is a
// transaction, so that raw keys are always somebody's choice.
func (c *Client) write(ctx context.Context, raw, transaction func() error) error {
	if c.mayDecideKind() {
		if err := c.lookUp(ctx, c.askKind); err != nil {
			return err
		}
	}

	if c.mayDecideKind() {
		err := transaction()
		if rejected, ok := errors.AsType[*Refused](err); !ok || rejected.Code() != errcode.WrongDataKind {
			return err
		}
		// Another client has just made the cluster raw.
	}
	if !c.usesTransactions() {
		if err := raw(); !c.learnKind(err) {
			return err
		}
	}
	return transaction()
}

// mayDecideKind reports whether a plain write may be the first write of the cluster. Creating a
// keyspace has decided the kind already.
func (c *Client) mayDecideKind() bool {
	return !c.decidedCluster.Load() && !c.options.RawOnly && !c.options.AllKeyspaces && c.options.Keyspace == ""
}

// askKind records the kind of the cluster, unless the cluster is undecided. TiKV's clusters have no
// kind, and count as raw. So does a cluster whose Locator cannot tell.
func (c *Client) askKind(ctx context.Context) (err error) {
	var is kind.Kind
	if source, ok := c.locator.Locator.(scope.KindSource); ok {
		is, err = source.Kind(ctx)
	}
	if err != nil || is == kind.Undecided {
		return err
	}

	if is == kind.Transactional {
		c.transactionalCluster.Store(true)
	}
	c.decidedCluster.Store(true)
	return nil
}

// learnKind takes the result of a raw request. It reports whether the request was rejected because
// the keys are transactional, and should be repeated as a transaction.
func (c *Client) learnKind(err error) bool {
	if err == nil {
		return false
	}
	rejected, ok := errors.AsType[*Refused](err)
	if !ok {
		return false
	}

	switch rejected.cause() {
	case keyspace.CauseTransactionalCluster:
		c.transactionalCluster.Store(true) // a cluster never changes its kind
		c.decidedCluster.Store(true)
	case keyspace.CauseTransactionalKeyspace:
	default:
		return false
	}
	return c.usesTransactions()
}

// advise adds the call for transactional keys to the rejection of a method that is only for raw keys.
func (c *Client) advise(err error, call string) error {
	rejected, ok := errors.AsType[*Refused](err)
	if !ok || !c.learnKind(err) {
		return err
	}
	return &Refused{Op: rejected.Op, Reason: rejected.Reason + "; for transactional keys, call " + call, sent: rejected.sent}
}
