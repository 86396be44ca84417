package storefacts

import "github.com/flotillakv/flotilla/internal/pb/extpb"

// AppendRelease adds Flotilla's release to the unknown fields of a metapb.Store. The store's
// version is that of TiKV, because clients choose their protocol by it.
func AppendRelease(fields []byte, release string) []byte {
	f := extpb.StoreFields(fields)
	f.AddRelease(release)
	return f
}

// Release returns the release in the unknown fields of a metapb.Store, or "" if there is none.
func Release(fields []byte) string {
	return (*extpb.StoreFields)(&fields).Release()
}
