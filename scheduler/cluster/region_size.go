package cluster

// Empty reports whether a region is known to hold nothing. Its leader then reports one byte,
// because 0 means unknown, and no row is so small.
func (r *Region) Empty() bool { return r.ApproximateSize == 1 }

// TinyBytes is the size below which a region's data weighs less than the memory of its replica.
const TinyBytes = 8 << 10

// Tiny reports whether a region is known to be empty, or smaller than TinyBytes.
func (r *Region) Tiny() bool { return r.ApproximateSize > 0 && r.ApproximateSize < TinyBytes }

// Contents returns about how many bytes and keys a region holds. Both are 0 if it is empty, and
// until it has reported its size.
func (r *Region) Contents() (bytes, keys uint64) {
	if r.Empty() {
		return 0, 0
	}
	return r.ApproximateSize, r.ApproximateKeys
}
