package etcdstore

import (
	"bytes"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/flotillakv/flotilla/internal/etcdrow"
)

// storedKey is the row of a key with its numbers decoded. It shares the memory of that row.
type storedKey struct {
	*mvccpb.KeyValue
	compressed bool // Value is a block of package etcdrow
}

// parseKey does not touch the user's value, so a head that has all four numbers is enough.
func parseKey(row, value []byte) (k storedKey, err error) {
	k = storedKey{&mvccpb.KeyValue{Key: row[1:len(row):len(row)]}, etcdrow.IsCompressed(value)}
	k.Value, err = parseKeyNumbers(value, &k.CreateRevision, &k.ModRevision, &k.Version, &k.Lease)
	return k, err
}

// parseKeyNumbers is parseRowValue for the row of a key.
func parseKeyNumbers(value []byte, numbers ...*int64) (payload []byte, err error) {
	if etcdrow.IsCompressed(value) {
		return parseNumbers(value[1:], numbers)
	}
	return parseRowValue(value, numbers...)
}

func (k storedKey) encode() []byte {
	value := rowValue(k.Value, k.CreateRevision, k.ModRevision, k.Version, k.Lease)
	if k.compressed {
		return withVersion(value, etcdrow.CompressedVersion)
	}
	return value
}

// plain returns the key as clients see it. It returns nil for the zero storedKey.
func (k storedKey) plain() (*mvccpb.KeyValue, error) {
	if !k.compressed {
		return k.KeyValue, nil
	}
	value, valid := etcdrow.Decompress(k.Value)
	if !valid {
		return nil, errDamaged
	}
	return k.withValue(value), nil
}

func (k storedKey) withValue(value []byte) *mvccpb.KeyValue {
	return &mvccpb.KeyValue{
		Key: k.Key, Value: value, CreateRevision: k.CreateRevision, ModRevision: k.ModRevision, Version: k.Version, Lease: k.Lease,
	}
}

// encodeKeyValue returns the value of a key's row in a keyspace of some version.
func encodeKeyValue(kv *mvccpb.KeyValue, version byte) []byte {
	k := storedKey{KeyValue: kv}
	if version >= etcdrow.CompressedVersion {
		if block := etcdrow.Compress(kv.Value); block != nil {
			k = storedKey{k.withValue(block), true}
		}
	}
	return k.encode()
}

// decodeKeyValue returns a message that may share the memory of its arguments.
func decodeKeyValue(row, value []byte) (*mvccpb.KeyValue, error) {
	k, err := parseKey(row, value)
	if err != nil {
		return nil, err
	}
	return k.plain()
}

// decodeKey is like decodeKeyValue, but omits the value and the lease, as etcd does for keys_only. It
// needs only the head of a value, in which three numbers always fit. It copies the key, because that
// may share its memory with values.
func decodeKey(row, head []byte) (kv *mvccpb.KeyValue, err error) {
	kv = &mvccpb.KeyValue{Key: bytes.Clone(row[1:])}
	_, err = parseKeyNumbers(head, &kv.CreateRevision, &kv.ModRevision, &kv.Version)
	return kv, err
}

// savedBytes returns by how much compression has shortened the value of a row.
func savedBytes(value []byte) int {
	if !etcdrow.IsCompressed(value) {
		return 0
	}
	var ignored int64
	block, _ := parseKeyNumbers(value, &ignored, &ignored, &ignored, &ignored) // its readers report any damage
	return etcdrow.PlainLength(block) - len(block)
}
