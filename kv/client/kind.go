package client

import (
	"errors"
	"strings"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/proto/kind"
)

// A keyspace of API V2 tells the client its kind. The kind of a cluster is learned from the first raw
// request that a store rejects. Asking the scheduler instead would cost a round trip for each call
// while the cluster is undecided, and TiKV's clusters never decide. It also ensures that a call
// means a transaction only where a raw request cannot work.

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

// learnKind takes the result of a raw request. It reports whether the request was rejected because
// the keys are transactional, and should be repeated as a transaction.
func (c *Client) learnKind(err error) bool {
	if err == nil {
		return false
	}
	rejected, ok := errors.AsType[*Refused](err)
	if !ok || !errcode.SaysTransactional(rejected.Reason) {
		return false
	}

	if strings.Contains(rejected.Reason, phrase.TransactionalCluster) {
		c.transactionalCluster.Store(true) // a cluster never changes its kind
	}
	return c.usesTransactions()
}

// advise adds the call for transactional keys to the rejection of a method that is only for raw keys.
func (c *Client) advise(err error, call string) error {
	rejected, ok := errors.AsType[*Refused](err)
	if !ok || !c.learnKind(err) {
		return err
	}
	return &Refused{Op: rejected.Op, Reason: rejected.Reason + "; for transactional keys, call " + call}
}
