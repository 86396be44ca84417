package region

import "github.com/pingcap/kvproto/pkg/metapb"

// Progress tells how far one replica can be read, and who leads its region.
type Progress struct {
	Region *metapb.Region
	Leader *metapb.Peer // nil if unknown
	Leads  bool

	// Applied is the last index whose effects the engine shows, or 0 while the replica's rows must
	// not be read.
	Applied uint64
}
