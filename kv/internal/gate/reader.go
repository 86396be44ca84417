package gate

import (
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// readerOf returns the value of Seat.Reader for an admitted request.
func readerOf(x *keyspace.Index, who keyspace.Caller, r Request, in *metapb.Region) *keyspace.Range {
	if r.Op != Resolve {
		return nil
	}

	p, _ := x.OfRegion(in.StartKey, in.EndKey)
	switch k := p.Keyspace; {
	case x.Allows(who, k, keyspace.Write):
		return nil
	case k == nil:
		return &keyspace.Range{} // the keys outside all keyspaces are not one range
	case k.V2():
		return new(keyspace.Txn.Range(k.ID))
	default:
		return new(keyspace.PrefixRange(k.Prefix))
	}
}
