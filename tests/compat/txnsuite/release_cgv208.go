//go:build cgv208

package txnsuite

import (
	"context"

	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc/interceptor"
	"github.com/tikv/client-go/v2/txnkv"
)

// source is a transaction or a snapshot.
type source interface {
	Get(ctx context.Context, key []byte, options ...kv.GetOption) (kv.ValueEntry, error)
	BatchGet(ctx context.Context, keys [][]byte, options ...kv.BatchGetOption) (map[string]kv.ValueEntry, error)
	Iter(from, to []byte) (tikv.Iterator, error)
	IterReverse(below, lowest []byte) (tikv.Iterator, error)
}

func getValue(ctx context.Context, from source, key []byte) ([]byte, error) {
	entry, err := from.Get(ctx, key)
	return entry.Value, err
}

func getValues(ctx context.Context, from source, keys [][]byte) (map[string][]byte, error) {
	entries, err := from.BatchGet(ctx, keys)
	values := map[string][]byte{}
	for key, entry := range entries {
		values[key] = entry.Value
	}
	return values, err
}

func iterReverse(from source, below []byte) (tikv.Iterator, error) {
	return from.IterReverse(below, nil)
}

func intercept(txn *txnkv.KVTxn, wrap func(interceptor.RPCInterceptorFunc) interceptor.RPCInterceptorFunc) {
	txn.AddRPCInterceptor(interceptor.NewRPCInterceptor("test", wrap))
}

const deletesOpenRanges = true
