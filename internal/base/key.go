package base

import "bytes"

// NextKey returns the smallest key after key, so [key, NextKey(key)) contains only key. The result
// shares no memory with the argument.
func NextKey(key []byte) []byte {
	next := make([]byte, len(key)+1)
	copy(next, key)
	return next
}

// PrefixEnd returns the smallest key after all keys that begin with prefix. If the prefix is empty
// or consists of 0xff bytes, there is no such key, and it returns nil: a range without an end. The
// result shares no memory with the argument.
func PrefixEnd(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			end := bytes.Clone(prefix[:i+1])
			end[i]++
			return end
		}
	}
	return nil
}
