package extpb

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/internal/pb/unknown"
)

// Unshare makes the next Add copy the fields, so that it cannot write to memory that they share
// with another message. It returns f.
func Unshare[F ~[]byte](f *F) *F {
	*f = slices.Clip(*f)
	return f
}

func find[F ~[]byte](f *F, field protowire.Number) (number uint64, body []byte, found bool) {
	if f == nil {
		return 0, nil, false
	}
	return unknown.Find(*f, field)
}

func has[F ~[]byte](f *F, field protowire.Number) bool {
	_, _, found := find(f, field)
	return found
}

func getUint64[F ~[]byte](f *F, field protowire.Number) uint64 {
	number, _, _ := find(f, field)
	return number
}

func getBytes[F ~[]byte](f *F, field protowire.Number) []byte {
	_, body, _ := find(f, field)
	return body
}

func getUint32[F ~[]byte](f *F, field protowire.Number) uint32 { return uint32(getUint64(f, field)) }
func getBool[F ~[]byte](f *F, field protowire.Number) bool     { return getUint64(f, field) != 0 }
func getString[F ~[]byte](f *F, field protowire.Number) string { return string(getBytes(f, field)) }
func getPacked[F ~[]byte](f *F, field protowire.Number) Packed { return getBytes(f, field) }

func addUint64[F ~[]byte](f *F, field protowire.Number, v uint64) {
	*f = protowire.AppendVarint(protowire.AppendTag(*f, field, protowire.VarintType), v)
}

func addUint32[F ~[]byte](f *F, field protowire.Number, v uint32) {
	addUint64(f, field, uint64(v))
}

func addBool[F ~[]byte](f *F, field protowire.Number, v bool) {
	addUint64(f, field, protowire.EncodeBool(v))
}

func addBytes[F ~[]byte](f *F, field protowire.Number, v []byte) {
	*f = protowire.AppendBytes(protowire.AppendTag(*f, field, protowire.BytesType), v)
}

func addString[F ~[]byte](f *F, field protowire.Number, v string) {
	*f = protowire.AppendString(protowire.AppendTag(*f, field, protowire.BytesType), v)
}

func addPacked[F ~[]byte](f *F, field protowire.Number, list []uint64) {
	packed := make([]byte, 0, len(list))
	for _, n := range list {
		packed = protowire.AppendVarint(packed, n)
	}
	addBytes(f, field, packed)
}

// without returns a copy of the fields that omits some of them, and a malformed end.
func without(fields []byte, omitted ...protowire.Number) (rest []byte) {
	for len(fields) > 0 {
		field, _, size := protowire.ConsumeField(fields)
		if size < 0 {
			break
		}
		if !slices.Contains(omitted, field) {
			rest = append(rest, fields[:size]...)
		}
		fields = fields[size:]
	}
	return rest
}

// Packed is an encoded list of numbers. It is nil if the field is absent.
type Packed []byte

// All returns the numbers up to the first malformed one.
func (p Packed) All() (list []uint64) {
	for {
		n, size := protowire.ConsumeVarint(p)
		if size < 0 {
			return list
		}
		list, p = append(list, n), p[size:]
	}
}

// Exactly returns the numbers, or nil unless there are count of them.
func (p Packed) Exactly(count int) []uint64 {
	if p == nil {
		return nil
	}

	list := make([]uint64, count)
	for i := range list {
		n, size := protowire.ConsumeVarint(p)
		if size < 0 {
			return nil
		}
		list[i], p = n, p[size:]
	}
	if len(p) > 0 {
		return nil
	}
	return list
}
