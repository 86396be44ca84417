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

// checkReverse is request.CheckBegin's rule for a reverse scan without an upper bound, in API V2.
// client-go sends the end of the keyspace as that bound, to the keyspace's first region.
func checkReverse(x *keyspace.Index, m Message, in *metapb.Region) error {
	scan, is := m.(*kvrpcpb.ScanRequest)
	if !is || !scan.Reverse {
		return nil
	}
	p, _ := x.OfRegion(in.StartKey, in.EndKey)
	if p.Mode == keyspace.Txn && p.Keyspace != nil && bytes.Equal(scan.StartKey, p.Mode.Range(p.Keyspace.ID).End) &&
		!region.ContainsEnd(in, x.Bound(scan.StartKey)) {
		return request.CheckBegin(in, nil, true)
	}
	return nil
}
