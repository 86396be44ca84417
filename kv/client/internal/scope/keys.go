package scope

import (
	"bytes"
	"fmt"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
)

// Keys translates the raw keys or the transactional keys of a client. It is never changed.
type Keys struct {
	prefix  []byte
	within  keyspace.Range
	encoded bool // the bounds of regions are encoded keys
}

// WholeTxn leaves transactional keys as they are.
var WholeTxn = &Keys{encoded: true}

var (
	wholeRaw   = &Keys{}
	wholeRawV2 = &Keys{within: keyspace.Raw.Reserved(), encoded: true}
)

func inRange(r keyspace.Range, encoded bool) *Keys {
	return &Keys{prefix: r.Start, within: r, encoded: encoded}
}

// Whole returns a copy of key with the prefix.
func (k *Keys) Whole(key []byte) []byte {
	whole, _ := k.Pair(key, nil)
	return whole
}

// Pair is like Whole, and copies a value into the same allocation. That copy is never nil.
func (k *Keys) Pair(key, value []byte) (wholeKey, valueCopy []byte) {
	slab := make([]byte, len(k.prefix)+len(key)+len(value))
	n := copy(slab, k.prefix)
	n += copy(slab[n:], key)
	copy(slab[n:], value)
	return slab[:n:n], slab[n:]
}

// Range returns copies of the bounds as whole keys. An empty bound becomes that of the keyspace.
func (k *Keys) Range(from, to []byte) (start, end []byte) {
	start, end = k.Whole(from), k.Whole(to)
	if bytes.Compare(start, k.within.Start) < 0 {
		start = k.within.Start
	}
	if len(to) == 0 || len(k.within.End) > 0 && bytes.Compare(end, k.within.End) > 0 {
		end = k.within.End
	}
	return start, end
}

// Outside reports whether a whole key lacks the prefix.
func (k *Keys) Outside(whole []byte) bool { return !bytes.HasPrefix(whole, k.prefix) }

// Strip returns a whole key without the prefix. A key outside the keyspace stays whole.
func (k *Keys) Strip(whole []byte) []byte { return bytes.TrimPrefix(whole, k.prefix) }

// StripRange returns copies of whole bounds without the prefix. The keyspace's end becomes empty.
func (k *Keys) StripRange(start, end []byte) (from, to []byte) {
	if k.Outside(end) {
		end = nil
	}
	return bytes.Clone(k.Strip(start)), bytes.Clone(k.Strip(end))
}

// StripAll is like Strip for a list.
func (k *Keys) StripAll(whole [][]byte) (keys [][]byte) {
	for _, key := range whole {
		keys = append(keys, k.Strip(key))
	}
	return keys
}

// Check returns an error if no store accepts a whole key.
func (k *Keys) Check(whole []byte) error {
	err := request.DefaultLimits().CheckKey(whole)
	if err != nil && len(k.prefix) > 0 {
		return fmt.Errorf("%w; the keyspace's prefix of %d bytes counts too", err, len(k.prefix))
	}
	return err
}

// Bound returns a whole key in the form that the bounds of regions have.
func (k *Keys) Bound(whole []byte) []byte {
	if k.encoded {
		return mvcc.EncodeKey(whole)
	}
	return whole
}

// OfBound returns the bound of a region as a whole key, and reports whether it has the expected form.
func (k *Keys) OfBound(bound []byte) (whole []byte, ok bool) {
	if k.encoded && len(bound) > 0 {
		return mvcc.DecodeKey(bound)
	}
	return bound, true
}
