package contexts

import (
	"hash/maphash"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
)

// The cache holds up to slots contexts of up to maxBytes, which is about 3 MiB of memory.
const (
	slots    = 4096
	maxBytes = 128
)

// All stores of a process share the cache: the result depends on the bytes alone.
var (
	seed  = maphash.MakeSeed()
	cache [slots]atomic.Pointer[decoded]
)

type decoded struct {
	size    int
	data    [maxBytes]byte
	context kvrpcpb.Context
}

// Decode returns the context that data encodes. It is shared, and must not be changed.
func Decode(data []byte) (*kvrpcpb.Context, error) {
	if len(data) > maxBytes {
		c := new(kvrpcpb.Context)
		return c, c.Unmarshal(data)
	}
	slot := &cache[maphash.Bytes(seed, data)%slots]
	if d := slot.Load(); d != nil && string(d.data[:d.size]) == string(data) {
		return &d.context, nil
	}
	d := new(decoded)
	d.size = copy(d.data[:], data)
	if err := d.context.Unmarshal(data); err != nil {
		return nil, err
	}
	slot.Store(d)
	return &d.context, nil
}
