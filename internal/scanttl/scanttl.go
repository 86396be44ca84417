package scanttl

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// field is our number in both messages, far above kvproto's.
const field protowire.Number = 50_090

// Ask makes a request ask for the times to live.
func Ask(r *kvrpcpb.RawScanRequest) {
	r.XXX_unrecognized = protowire.AppendVarint(protowire.AppendTag(r.XXX_unrecognized, field, protowire.VarintType), 1)
}

// Asked reports whether a request asks for the times to live.
func Asked(r *kvrpcpb.RawScanRequest) bool {
	mark, _, _ := unknown.Find(r.XXX_unrecognized, field)
	return mark != 0
}

// Set adds the seconds that each pair of a response has left, 0 for a pair that does not expire.
func Set(r *kvrpcpb.RawScanResponse, seconds []uint64) {
	var packed []byte
	for _, s := range seconds {
		packed = protowire.AppendVarint(packed, s)
	}
	r.XXX_unrecognized = protowire.AppendBytes(protowire.AppendTag(r.XXX_unrecognized, field, protowire.BytesType), packed)
}

// Of returns what Set has added, and reports whether there is a number for each pair.
func Of(r *kvrpcpb.RawScanResponse) (seconds []uint64, ok bool) {
	_, packed, _ := unknown.Find(r.XXX_unrecognized, field)
	for len(packed) > 0 {
		s, n := protowire.ConsumeVarint(packed)
		if n < 0 {
			return nil, false
		}
		seconds, packed = append(seconds, s), packed[n:]
	}
	return seconds, len(seconds) == len(r.Kvs)
}
