package server

import (
	"hash/maphash"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
)

// The cache holds up to contextSlots contexts of up to maxContextBytes, which is about 3 MiB of memory.
const (
	contextSlots    = 4096
	maxContextBytes = 128
)

// All stores of a process share the cache: the result depends on the bytes alone.
var (
	contextSeed  = maphash.MakeSeed()
	contextCache [contextSlots]atomic.Pointer[decodedContext]
)

type decodedContext struct {
	size    int
	data    [maxContextBytes]byte
	context kvrpcpb.Context
}

// decodeContext returns the context that data encodes. It is shared, and must not be changed.
//
// A client sends the same bytes with every request for a region. Decoding them takes three
// allocations and more time than the rest of a small request, so the results are cached.
func decodeContext(data []byte) (*kvrpcpb.Context, error) {
	if len(data) > maxContextBytes {
		c := new(kvrpcpb.Context)
		return c, c.Unmarshal(data)
	}
	slot := &contextCache[maphash.Bytes(contextSeed, data)%contextSlots]
	if d := slot.Load(); d != nil && string(d.data[:d.size]) == string(data) {
		return &d.context, nil
	}
	d := new(decodedContext)
	d.size = copy(d.data[:], data)
	if err := d.context.Unmarshal(data); err != nil {
		return nil, err
	}
	slot.Store(d)
	return &d.context, nil
}
