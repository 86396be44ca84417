package client

import (
	"bytes"

	"github.com/flotillakv/flotilla/internal/base"
)

// Prefix returns a scan of the keys that begin with prefix.
func Prefix(prefix []byte) Scan {
	from, to := PrefixRange(prefix)
	return Scan{From: from, To: to}
}

// PrefixRange returns the bounds of the keys that begin with prefix, for a [Scan] or a [Watch].
func PrefixRange(prefix []byte) (from, to []byte) {
	return bytes.Clone(prefix), base.PrefixEnd(prefix)
}

// KeyRange returns the bounds that hold only key, so that a [Watch] can follow one key.
func KeyRange(key []byte) (from, to []byte) { return bytes.Clone(key), base.NextKey(key) }
