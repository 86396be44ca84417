package catalogwire

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/proto/unknown"
)

// The full names of the methods.
const (
	// Sync takes a report, and returns an update.
	Sync = "/" + kind.Service + "/SyncCatalog"

	// Get returns an update with the catalog as the caller may see it.
	Get = "/" + kind.Service + "/GetCatalog"

	// EnsureDefault returns nothing, or the text of a keyspace.Refusal as the header's error.
	EnsureDefault = "/" + kind.Service + "/EnsureDefaultKeyspace"
)

// Our field numbers, far above kvproto's.
const (
	storeField protowire.Number = iota + 50_400
	revisionField
	sumField
	securedField
	catalogField
	wantedField
)

// EncodeReport returns a report as unknown fields.
func EncodeReport(r keyspace.Report) []byte {
	fields := appendNumber(nil, storeField, r.Store)
	fields = appendNumber(fields, revisionField, r.Stamp.Revision)
	fields = appendNumber(fields, sumField, uint64(r.Stamp.Sum))
	fields = appendNumber(fields, securedField, protowire.EncodeBool(r.Secured))
	return appendCatalog(fields, r.Offer)
}

// DecodeReport is the inverse of EncodeReport. It does not validate the offer.
func DecodeReport(fields []byte) keyspace.Report {
	_, offer, _ := unknown.Find(fields, catalogField)
	return keyspace.Report{
		Store: number(fields, storeField), Secured: number(fields, securedField) != 0, Offer: offer,
		Stamp: keyspace.Stamp{Revision: number(fields, revisionField), Sum: uint32(number(fields, sumField))},
	}
}

// EncodeUpdate returns an update as unknown fields.
func EncodeUpdate(u keyspace.Update) []byte {
	return appendCatalog(appendNumber(nil, wantedField, protowire.EncodeBool(u.Wanted)), u.Catalog)
}

// DecodeUpdate is the inverse of EncodeUpdate. It does not validate the catalog.
func DecodeUpdate(fields []byte) keyspace.Update {
	_, body, _ := unknown.Find(fields, catalogField)
	return keyspace.Update{Catalog: body, Wanted: number(fields, wantedField) != 0}
}

func appendNumber(fields []byte, field protowire.Number, n uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(fields, field, protowire.VarintType), n)
}

func appendCatalog(fields, body []byte) []byte {
	if len(body) == 0 {
		return fields
	}
	return protowire.AppendBytes(protowire.AppendTag(fields, catalogField, protowire.BytesType), body)
}

func number(fields []byte, field protowire.Number) uint64 {
	n, _, _ := unknown.Find(fields, field)
	return n
}
