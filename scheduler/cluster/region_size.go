package cluster

// Empty reports whether a region is known to hold nothing. Its leader then reports one byte,
// because 0 means unknown, and no row is so small.
func (r *Region) Empty() bool { return r.ApproximateSize == 1 }

// Contents returns about how many bytes and keys a region holds. Both are 0 if it is empty, and
// until it has reported its size.
func (r *Region) Contents() (bytes, keys uint64) {
	if r.Empty() {
		return 0, 0
	}
	return r.ApproximateSize, r.ApproximateKeys
}
