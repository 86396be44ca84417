package kvfields

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

const (
	ttlsField protowire.Number = iota + 50_090
	clockField
	expiriesField
	pageField
	allKeyspacesField
	keyspaceField
)

// AskTTLs makes a request ask for the times to live.
func AskTTLs(r *kvrpcpb.RawScanRequest) {
	r.XXX_unrecognized = appendNumber(r.XXX_unrecognized, ttlsField, 1)
}

// AsksTTLs reports whether a request asks for the times to live.
func AsksTTLs(r *kvrpcpb.RawScanRequest) bool {
	mark, _, _ := unknown.Find(r.XXX_unrecognized, ttlsField)
	return mark != 0
}

// SetTTLs adds the seconds that each pair of a response has left at the Unix time now. They are 0
// for a pair that does not expire.
func SetTTLs(r *kvrpcpb.RawScanResponse, seconds []uint64, now uint64) {
	r.XXX_unrecognized = appendNumber(appendNumbers(r.XXX_unrecognized, ttlsField, seconds), clockField, now)
}

// TTLs returns what SetTTLs has added, and reports whether there is a number for each pair.
func TTLs(r *kvrpcpb.RawScanResponse) (seconds []uint64, now uint64, ok bool) {
	seconds = numbers(r.XXX_unrecognized, ttlsField, len(r.Kvs))
	now, _, ok = unknown.Find(r.XXX_unrecognized, clockField)
	return seconds, now, ok && len(seconds) == len(r.Kvs)
}

// SetExpiries adds the Unix time at which each pair expires, or 0 for never. They take the place of
// the request's times to live, which remain for stores that do not know this field.
func SetExpiries(r *kvrpcpb.RawBatchPutRequest, times []uint64) {
	r.XXX_unrecognized = appendNumbers(r.XXX_unrecognized, expiriesField, times)
}

// Expiries returns what SetExpiries has added, or nil unless there is a number for each pair.
func Expiries(r *kvrpcpb.RawBatchPutRequest) []uint64 {
	return numbers(r.XXX_unrecognized, expiriesField, len(r.Pairs))
}

func appendNumber(fields []byte, field protowire.Number, n uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(fields, field, protowire.VarintType), n)
}

func appendNumbers(fields []byte, field protowire.Number, list []uint64) []byte {
	packed := make([]byte, 0, len(list))
	for _, n := range list {
		packed = protowire.AppendVarint(packed, n)
	}
	return protowire.AppendBytes(protowire.AppendTag(fields, field, protowire.BytesType), packed)
}

// numbers returns a packed list, or nil unless it has count elements.
func numbers(fields []byte, field protowire.Number, count int) []uint64 {
	_, packed, found := unknown.Find(fields, field)
	if !found {
		return nil
	}
	list := make([]uint64, count)
	for i := range list {
		n, size := protowire.ConsumeVarint(packed)
		if size < 0 {
			return nil
		}
		list[i], packed = n, packed[size:]
	}
	if len(packed) > 0 {
		return nil
	}
	return list
}
