package etcdstore

import (
	"encoding/binary"

	"github.com/flotillakv/flotilla/internal/etcdrow"
)

// MaxKey is the length of the longest key. The rest of the cluster's 8 KiB is for prefixes.
const MaxKey = 8000

// rowKey returns a prefix followed by numbers. Those that are not negative sort in their order.
func rowKey(prefix byte, numbers ...int64) []byte {
	row := append(make([]byte, 0, 1+8*len(numbers)), prefix)
	for _, n := range numbers {
		row = binary.BigEndian.AppendUint64(row, uint64(n))
	}
	return row
}

// parseRowKey is the inverse of rowKey.
func parseRowKey(row []byte, numbers ...*int64) error {
	if len(row) != 1+8*len(numbers) {
		return errDamaged
	}

	for i, n := range numbers {
		*n = int64(binary.BigEndian.Uint64(row[1+8*i:]))
	}
	return nil
}

// keyRow returns the row of a key or a bound. It shortens those that are longer than any stored key,
// which keeps their order relative to the stored keys.
func keyRow(key []byte) []byte {
	key = key[:min(len(key), MaxKey+1)]
	return append(append(make([]byte, 0, 1+len(key)), etcdrow.Key), key...)
}

// keyRows returns the bounds of the rows of the keys in [key, end). An empty end means no bound.
func keyRows(key, end []byte) (from, to []byte) {
	if len(end) == 0 {
		return keyRow(key), rowKey(etcdrow.Key + 1)
	}
	return keyRow(key), keyRow(end)
}

// rowValue returns the format version, the numbers and then the payload.
func rowValue(payload []byte, numbers ...int64) []byte {
	var buffer [64]byte
	head := append(buffer[:0], etcdrow.FirstVersion)
	for _, n := range numbers {
		head = binary.AppendVarint(head, n)
	}
	return append(append(make([]byte, 0, len(head)+len(payload)), head...), payload...)
}

// withVersion changes the version of a result of rowValue. Only entries, the folded position and
// compressed keys have a version other than the first.
func withVersion(value []byte, version byte) []byte {
	value[0] = version
	return value
}

// parseAnyVersion is parseRowValue for a result of withVersion.
func parseAnyVersion(value []byte, numbers ...*int64) (payload []byte, err error) {
	if len(value) > 0 && value[0] > etcdrow.FirstVersion && value[0] <= etcdrow.NewestVersion {
		return parseNumbers(value[1:], numbers)
	}
	return parseRowValue(value, numbers...)
}

// parseRowValue is the inverse of rowValue. The payload is a part of value.
func parseRowValue(value []byte, numbers ...*int64) (payload []byte, err error) {
	if len(value) == 0 {
		return nil, errDamaged
	}
	if value[0] != etcdrow.FirstVersion {
		return nil, errUnknownFormat
	}
	return parseNumbers(value[1:], numbers)
}

func parseNumbers(payload []byte, numbers []*int64) ([]byte, error) {
	rest, valid := etcdrow.ParseNumbers(payload, numbers...)
	if !valid {
		return nil, errDamaged
	}
	return rest, nil
}
