package stagedstore

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// field is our number in metapb.Store, far above kvproto's.
const field protowire.Number = 50_200

// Is reports whether a store has the mark.
func Is(s *metapb.Store) bool {
	mark, _, _ := unknown.Find(s.XXX_unrecognized, field)
	return mark != 0
}

// Set gives a store the mark, or withdraws it. It does not change the bytes that s shares with a copy.
func Set(s *metapb.Store, staged bool) {
	if Is(s) != staged { // the last value of a field counts
		tagged := protowire.AppendTag(slices.Clip(s.XXX_unrecognized), field, protowire.VarintType)
		s.XXX_unrecognized = protowire.AppendVarint(tagged, protowire.EncodeBool(staged))
	}
}
