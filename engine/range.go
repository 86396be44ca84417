package engine

import "bytes"

// Range is a part of one column family: [From, To) in the engine's keys. An
// empty To is the end of the family, or of the region in a write to a region.
type Range struct {
	CF       CF
	From, To []byte
}

// Contains reports whether a key of the family lies in the range.
func (r Range) Contains(key []byte) bool {
	return bytes.Compare(key, r.From) >= 0 && (len(r.To) == 0 || bytes.Compare(key, r.To) < 0)
}

// Equal reports whether two ranges are the same.
func (r Range) Equal(o Range) bool {
	return r.CF == o.CF && bytes.Equal(r.From, o.From) && bytes.Equal(r.To, o.To)
}
