package storefacts

import (
	"math"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// Facts accompany a store heartbeat. A zero field is unknown.
type Facts struct {
	// Interval is the time in which the heartbeat's traffic was counted. PD's has whole seconds.
	Interval time.Duration

	// SplitBytes and SplitKeys are the size of the parts into which the store splits a region.
	SplitBytes, SplitKeys uint64

	// MaxBytes is the size above which the store splits a region.
	MaxBytes uint64
}

// Our field numbers, far above kvproto's.
const (
	intervalField protowire.Number = iota + 50_030
	splitBytesField
	splitKeysField
	maxBytesField
)

// Append adds f to the unknown fields of a pdpb.StoreStats. It replaces earlier facts.
func Append(b []byte, f Facts) []byte {
	b = appendNumber(b, intervalField, uint64(max(f.Interval, 0)))
	b = appendNumber(b, splitBytesField, f.SplitBytes)
	b = appendNumber(b, splitKeysField, f.SplitKeys)
	return appendNumber(b, maxBytesField, f.MaxBytes)
}

// Of returns the facts in the unknown fields of a pdpb.StoreStats.
func Of(fields []byte) Facts {
	number := func(field protowire.Number) uint64 {
		n, _, _ := unknown.Find(fields, field)
		return n
	}
	return Facts{
		Interval:   time.Duration(min(number(intervalField), math.MaxInt64)),
		SplitBytes: number(splitBytesField), SplitKeys: number(splitKeysField), MaxBytes: number(maxBytesField),
	}
}

func appendNumber(b []byte, field protowire.Number, n uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), n)
}
