package command

import (
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"strings"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
)

// RegionKeys converts between the application's keys, which commands take and show, and the stored
// keys that bound regions. The two differ in a transactional cluster.
type RegionKeys struct{ encoded bool }

// RegionKeysOf returns the conversion for a kind of cluster. The bounds of an undecided cluster are
// encoded, because a split at any other key would have made it raw.
func RegionKeysOf(k kind.Kind) RegionKeys {
	return RegionKeys{encoded: k == kind.Transactional || k == kind.Undecided}
}

// RegionKey is a key as a user has given it.
type RegionKey struct {
	Key    []byte
	Stored bool // it is validly encoded and in hexadecimal, as in the scheduler's JSON
}

// ParseRegionKey decodes an argument that names a key in a region or a bound of a region.
func ParseRegionKey(arg string) (RegionKey, error) {
	key, err := ParseBytes(arg)
	return RegionKey{key, strings.HasPrefix(arg, "hex:") && mvcc.IsEncodedKey(key)}, err
}

// Stored returns a key in the form that the scheduler knows.
func (k RegionKeys) Stored(given RegionKey) []byte {
	if !k.encoded || given.Stored || len(given.Key) == 0 {
		return given.Key
	}
	return mvcc.EncodeKey(given.Key)
}

// Show returns a region's bound as an argument that names it again, or "" if there is no bound.
func (k RegionKeys) Show(stored []byte) string {
	key := stored
	if k.encoded && mvcc.IsEncodedKey(stored) {
		switch decoded, _ := mvcc.DecodeKey(stored); {
		case mvcc.IsEncodedKey(decoded): // in hexadecimal it would be taken for a stored key
			return "b64:" + base64.StdEncoding.EncodeToString(decoded)
		case len(decoded) > 0:
			key = decoded
		}
	}
	switch text := Printable(key); {
	case strings.TrimSpace(text) != text, strings.Contains(text, "  "): // a table would hide the spaces
		return "hex:" + hex.EncodeToString(key)
	case strings.HasPrefix(text, "-"), text == NoUpperBound:
		return "text:" + text
	default:
		return text
	}
}

// ShowHex is like show for a key from the API.
func (k RegionKeys) ShowHex(stored string) string {
	key, err := hex.DecodeString(stored)
	if err != nil {
		return AsTyped(stored)
	}
	return k.Show(key)
}

// The first region has no lower bound, and the last one has no upper bound.
const (
	NoLowerBound = "-∞"
	NoUpperBound = "+∞"
)

// From and to format a region's bounds from the API for people.
func (k RegionKeys) From(stored string) string { return cmp.Or(k.ShowHex(stored), NoLowerBound) }

func (k RegionKeys) To(stored string) string { return cmp.Or(k.ShowHex(stored), NoUpperBound) }
