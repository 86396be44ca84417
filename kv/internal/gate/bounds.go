package gate

import (
	"bytes"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// checkInside makes the checks of a command that is not served. An empty response for keys outside
// the region would be wrong.
func checkInside(x *keyspace.Index, m Message, in *metapb.Region) error {
	switch m := m.(type) {
	case *kvrpcpb.ScanLockRequest:
		return nil
	case *kvrpcpb.ScanRequest:
		return request.CheckBegin(in, x.Bound(m.StartKey), m.Reverse)
	case *kvrpcpb.DeleteRangeRequest:
		if !region.ContainsEnd(in, x.Bound(m.EndKey)) {
			return &region.KeyNotInRegion{Key: m.EndKey, Region: in}
		}
		return request.CheckBegin(in, x.Bound(m.StartKey), false)
	}
	for _, key := range keysOf(m) {
		if !region.Contains(in, x.Bound(key)) {
			return &region.KeyNotInRegion{Key: key, Region: in}
		}
	}
	return nil
}

// checkOpenEnd refuses two V2 requests without an upper bound. client-go sends the end of the keyspace
// as that bound, to a region that need not be the last. It could not decode KeyNotInRegion for that
// key, and would repeat the request for a long time.
func checkOpenEnd(x *keyspace.Index, m Message, in *metapb.Region) error {
	switch m := m.(type) {
	case *kvrpcpb.ScanRequest:
		if m.Reverse && endsLater(x, in, m.StartKey) {
			return request.CheckBegin(in, nil, true)
		}
	case *kvrpcpb.RawDeleteRangeRequest:
		if endsLater(x, in, m.EndKey) {
			return request.Invalidf("range to delete has no upper bound, and region %d is not the last of its keyspace: give an upper bound", in.Id)
		}
	}
	return nil
}

// endsLater reports whether key is the end of a region's V2 keyspace, but not of the region.
func endsLater(x *keyspace.Index, in *metapb.Region, key []byte) bool {
	p, _ := x.OfRegion(in.StartKey, in.EndKey)
	return p.Mode != 0 && p.Keyspace != nil && bytes.Equal(key, p.Mode.Range(p.Keyspace.ID).End) && !region.ContainsEnd(in, x.Bound(key))
}
