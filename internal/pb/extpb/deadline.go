package extpb

import "github.com/pingcap/kvproto/pkg/kvrpcpb"

// OpExpiringPut is the operation of a mutation that puts a value with a deadline. A store of an
// earlier release would ignore the fields of [Mutation] and keep the key for ever, but it rejects
// an operation that it does not know.
const OpExpiringPut kvrpcpb.Op = 50800

// SetExpiringPut gives a new mutation that operation, and the capacity for its fields.
func SetExpiringPut(m *kvrpcpb.Mutation) {
	const encodedBytes = 24
	m.Op, m.XXX_unrecognized = OpExpiringPut, make([]byte, 0, encodedBytes)
}
