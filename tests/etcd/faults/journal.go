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

// Compressed is the newest version of a value.
const Compressed = 4

// DecodeEntry decodes the joined parts of an entry. The first entries of a new cluster may have the version 3.
func DecodeEntry(entry []byte) (lastRevision int64, changes []Change, _ error) {
	header, compressed, err := decodeVersion(entry, 4, 3, Compressed)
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
	return decodeVersion(value, count, 1)
}

// DecodeKey splits the value of a key's row into its four numbers and the user's value.
func DecodeKey(value []byte) (numbers []int64, plain []byte, err error) {
	numbers, plain, err = decodeVersion(value, 4, 1, Compressed)
	if err == nil && value[0] == Compressed {
		plain, err = s2.Decode(nil, plain)
	}
	return numbers, plain, err
}

func decodeVersion(value []byte, count int, versions ...byte) (numbers []int64, payload []byte, _ error) {
	rest := bytes.NewBuffer(value)
	if got := rest.Next(1); len(got) == 0 || !bytes.Contains(versions, got) {
		return nil, nil, fmt.Errorf("a value has the version %v, and not one of %v", got, versions)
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
