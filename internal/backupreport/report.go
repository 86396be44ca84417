package backupreport

import (
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/proto/unknown"
)

// Method is the full name of the call. It takes a pdpb.GetClusterConfigRequest with a report, and
// returns a pdpb.GetClusterConfigResponse with only a header.
const Method = "/" + kind.Service + "/ReportBackup"

// Our field numbers, far above kvproto's.
const (
	idField protowire.Number = iota + 50_120
	timeField
	partialField
	keysField
	bytesField
	withdrawnField
)

// Report describes a backup. Its time travels in milliseconds.
type Report struct {
	ID          string
	Time        time.Time
	Partial     bool
	Keys, Bytes uint64
}

// Fields returns the report as the unknown fields of a request.
func (r Report) Fields() []byte {
	fields := protowire.AppendString(protowire.AppendTag(nil, idField, protowire.BytesType), r.ID)
	add := func(field protowire.Number, n uint64) {
		fields = protowire.AppendVarint(protowire.AppendTag(fields, field, protowire.VarintType), n)
	}
	add(timeField, uint64(r.Time.UnixMilli()))
	add(partialField, protowire.EncodeBool(r.Partial))
	add(keysField, r.Keys)
	add(bytesField, r.Bytes)
	return fields
}

// Of returns the report in the unknown fields of a request. It does not validate it.
func Of(fields []byte) Report {
	number := func(field protowire.Number) uint64 {
		n, _, _ := unknown.Find(fields, field)
		return n
	}
	_, id, _ := unknown.Find(fields, idField)
	return Report{
		ID: string(id), Time: time.UnixMilli(int64(number(timeField))).UTC(), Partial: number(partialField) != 0,
		Keys: number(keysField), Bytes: number(bytesField),
	}
}

// Withdrawal returns the unknown fields of a request that takes a report back. They have no time,
// so a scheduler that does not know withdrawals rejects them, and stores nothing.
func Withdrawal(id string, partial bool) []byte {
	fields := Report{ID: id, Time: time.UnixMilli(0), Partial: partial}.Fields()
	return protowire.AppendVarint(protowire.AppendTag(fields, withdrawnField, protowire.VarintType), 1)
}

// IsWithdrawal reports whether the fields of a request come from Withdrawal.
func IsWithdrawal(fields []byte) bool {
	n, _, _ := unknown.Find(fields, withdrawnField)
	return n != 0
}
