package faults

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/klauspost/compress/s2"
)

// This file decodes the rows of etcd/etcdstore/FORMAT.md by itself. With the gateways' decoder,
// a bug would change the expected events along with the delivered ones.

// The first bytes of the keys of some rows.
const (
	LeasePrefix   = 2
	JournalPrefix = 6
)

// Change is a changed row. An empty value means that the row does not exist.
type Change struct {
	Revision             uint64 // 0 unless it is the row of a key
	Row, Value, Previous []byte
}

// DecodeEntry decodes the joined parts of an entry. It rejects one of a keyspace that lacks the newest
// format, because the tests would then miss what that format adds.
func DecodeEntry(entry []byte) (lastRevision int64, changes []Change, _ error) {
	header, compressed, err := decodeVersion(3, entry, 4)
	if err != nil {
		return 0, nil, err
	}

	plain, err := s2.Decode(nil, compressed)
	body := bytes.NewBuffer(plain)
	number := func() uint64 {
		n, failure := binary.ReadUvarint(body)
		err = errors.Join(err, failure)
		return n
	}
	field := func() []byte { return body.Next(int(number())) }

	for err == nil && body.Len() > 0 {
		changes = append(changes, Change{Revision: number(), Row: field(), Value: field(), Previous: field()})
	}
	return header[0], changes, err
}

// DecodeValue splits a row's value into count numbers and the rest.
func DecodeValue(value []byte, count int) (numbers []int64, payload []byte, _ error) {
	return decodeVersion(1, value, count)
}

func decodeVersion(version byte, value []byte, count int) (numbers []int64, payload []byte, _ error) {
	rest := bytes.NewBuffer(value)
	if got := rest.Next(1); !bytes.Equal(got, []byte{version}) {
		return nil, nil, fmt.Errorf("a value has the version %v, and not %d", got, version)
	}

	for range count {
		n, err := binary.ReadVarint(rest)
		if err != nil {
			return nil, nil, err
		}
		numbers = append(numbers, n)
	}
	return numbers, rest.Bytes(), nil
}
