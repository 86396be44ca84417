package core

import (
	"cmp"
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// The limits of one call. The first three are those of a store.
const (
	MaxKey        = 8 << 10
	MaxValue      = 6 << 20
	MaxRequest    = 7 << 20  // the keys and values of a batch or transaction
	MaxRead       = 16 << 20 // the values that a batch or transaction reads
	MaxOperations = 10_000   // including conditions
	MaxRangeKeys  = 50_000   // that a transaction checks or deletes; with its other keys, below what it can lock
	MaxETags      = 100      // in one list
	MaxPage       = 10_000   // pairs
)

func (t target) checkKey(key []byte) error {
	switch {
	case len(key) == 0:
		return Invalid("the key is missing or empty")
	case len(key) > t.maxKey:
		return TooLarge("a key of %d bytes exceeds the limit of %d", len(key), t.maxKey)
	}
	return nil
}

func checkValue(value []byte, ttlSeconds uint64) error {
	switch {
	case len(value) > MaxValue:
		return TooLarge("a value of %d bytes exceeds the limit of %d", len(value), MaxValue)
	case ttlSeconds > raw.MaxTTL:
		return Invalid("ttl_seconds of %d exceeds the limit of 100 years", ttlSeconds)
	}
	return nil
}

func (t target) checkOperation(op *gatewaypb.Operation) error {
	isPut := op.GetOp() == gatewaypb.Operation_PUT
	switch {
	case op.GetOp() < gatewaypb.Operation_GET || op.Op > gatewaypb.Operation_DELETE_RANGE:
		return Invalid("op must be get, put, delete, increment or delete_range")
	case len(op.Value) > 0 && !isPut:
		return Invalid("only a put takes a value")
	case op.Amount != nil && !isIncrement(op):
		return Invalid("only an increment takes delta")
	case op.TtlSeconds > 0 && !isPut && !isIncrement(op):
		return Invalid("only a put and an increment take ttl_seconds")
	case isIncrement(op) && !t.txn:
		return t.rejectIncrement()
	case isRangeDeletion(op):
		return t.checkRangeDeletion(op)
	case op.Range != nil:
		return Invalid("only delete_range takes a range: give a key")
	}
	return cmp.Or(t.checkKey(op.Key), checkValue(op.Value, op.TtlSeconds))
}

func (t target) checkRangeDeletion(op *gatewaypb.Operation) error {
	switch {
	case !t.txn:
		return errcode.New(errcode.WrongDataKind, "raw keys have no delete_range: delete a prefix, or use transactional keys")
	case len(op.Key) > 0:
		return Invalid("delete_range takes no key: give prefix, start or end")
	case rangeBytes(op.Range) == 0:
		return Invalid("the range of delete_range is empty, which would delete all keys: give prefix, start or end")
	}
	_, err := rangeIn(op.Range)
	return err
}

func (t target) checkCondition(c *gatewaypb.Condition) error {
	if c.GetRange() != nil {
		if len(c.Key) > 0 || !comparesSnapshots(c) {
			return Invalid("a condition on a range takes unchanged_since, and no key")
		}
		_, err := rangeIn(c.Range)
		return err
	}

	switch test := c.GetTest().(type) {
	case nil:
		return Invalid("give one of exists, value, etag, commit_ts and unchanged_since")
	case *gatewaypb.Condition_Etag:
		return cmp.Or(t.checkKey(c.Key), checkETags(test.Etag))
	}
	return t.checkKey(c.Key)
}

// totals adds up the lists of a batch or transaction.
type totals struct{ items, bytes int }

type item interface {
	GetKey() []byte
	GetValue() []byte
	GetRange() *gatewaypb.Range
}

// checkList checks the items of a request's field, and adds them to the totals.
func checkList[I item](sum *totals, field string, list []I, check func(I) error) error {
	if sum.items += len(list); sum.items > MaxOperations {
		return TooLarge("the request exceeds the limit of %d operations and conditions: divide it", MaxOperations)
	}
	for i, it := range list {
		if err := check(it); err != nil {
			f := Describe(err)
			f.Message = fmt.Sprintf("%s[%d]: %s", field, i, f.Message)
			return &refusal{f}
		}
		sum.bytes += len(it.GetKey()) + len(it.GetValue()) + rangeBytes(it.GetRange())
		if sum.bytes > MaxRequest {
			return TooLarge("the request's keys and values exceed the limit of %d MiB: divide it", MaxRequest>>20)
		}
	}
	return nil
}
