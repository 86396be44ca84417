package engine

// BoundsSetter is an optional interface of an Iterator whose bounds can be changed. A seek steps
// over deleted rows until it finds a live one or reaches a bound, so a reader of single keys needs
// narrow bounds for each, and setting them costs less than a new iterator.
type BoundsSetter interface {
	// SetBounds replaces IterOptions.Lower and Upper by copies of its arguments, and leaves the
	// iterator unpositioned. It returns false, and changes nothing, if the iterator wraps one
	// that is not a BoundsSetter.
	SetBounds(lower, upper []byte) bool
}

// SetBounds changes the bounds of an iterator, and reports whether the iterator supports that.
func SetBounds(it Iterator, lower, upper []byte) bool {
	s, ok := it.(BoundsSetter)
	return ok && s.SetBounds(lower, upper)
}
