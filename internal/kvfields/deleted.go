package kvfields

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

const deletedAtField protowire.Number = 50_088

// SetDeletedAt adds to the response of a verified scan the time of a later range deletion that may
// have taken rows from it, or 0 if there was none.
func SetDeletedAt(r *kvrpcpb.ScanResponse, at uint64) {
	r.XXX_unrecognized = appendNumber(r.XXX_unrecognized, deletedAtField, at)
}

// DeletedAt returns what SetDeletedAt has added, and reports whether the response has it.
func DeletedAt(r *kvrpcpb.ScanResponse) (at uint64, ok bool) {
	at, _, ok = unknown.Find(r.XXX_unrecognized, deletedAtField)
	return at, ok
}
