//go:build !cgv208

package txnsuite

import (
	"context"

	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc/interceptor"
	"github.com/tikv/client-go/v2/txnkv"
)

// rejectedParts is empty: these releases have neither shared locks nor pipelined transactions.
var rejectedParts []part

// source is a transaction or a snapshot.
type source interface {
	Get(ctx context.Context, key []byte) ([]byte, error)
	BatchGet(ctx context.Context, keys [][]byte) (map[string][]byte, error)
	Iter(from, to []byte) (tikv.Iterator, error)
	IterReverse(below []byte) (tikv.Iterator, error)
}

func getValue(ctx context.Context, from source, key []byte) ([]byte, error) {
	return from.Get(ctx, key)
}

func getValues(ctx context.Context, from source, keys [][]byte) (map[string][]byte, error) {
	return from.BatchGet(ctx, keys)
}

func iterReverse(from source, below []byte) (tikv.Iterator, error) { return from.IterReverse(below) }

func intercept(txn *txnkv.KVTxn, wrap func(interceptor.RPCInterceptorFunc) interceptor.RPCInterceptorFunc) {
	txn.AddRPCInterceptor(wrap)
}

// deletesOpenRanges reports whether a raw range without an upper bound may span regions.
const deletesOpenRanges = false
