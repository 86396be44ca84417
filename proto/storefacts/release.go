package storefacts

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

const releaseField protowire.Number = 50_039

// AppendRelease adds Flotilla's release to the unknown fields of a metapb.Store. The store's
// version is that of TiKV, because clients choose their protocol by it.
func AppendRelease(fields []byte, release string) []byte {
	return protowire.AppendString(protowire.AppendTag(fields, releaseField, protowire.BytesType), release)
}

// Release returns the release in the unknown fields of a metapb.Store, or "" if there is none.
func Release(fields []byte) string {
	_, release, _ := unknown.Find(fields, releaseField)
	return string(release)
}
