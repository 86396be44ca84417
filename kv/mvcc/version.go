package mvcc

import (
	"encoding/binary"

	"github.com/flotillakv/flotilla/engine"
)

// Version is one committed value of a key, or its removal.
type Version struct {
	Kind          Kind // Put or Delete
	Start, Commit uint64
	Long          bool   // the value has a row of its own
	Value         []byte // of a Put; if that is Long, it is empty or the head

	// Deadline is the time in Unix milliseconds at which a Put expires, or 0. Reads ignore it: if the
	// version is still the newest by then, the region's leader commits a deletion.
	Deadline uint64
}

func (v *Version) encode(row []byte) []byte {
	size := 3 + binary.MaxVarintLen64 + len(v.Value) + sumBytes
	if v.Deadline != 0 {
		size += binary.MaxVarintLen64
	}

	b := make([]byte, 0, size)
	b = append(b, recordVersion, byte(v.Kind), flags(v.Long))
	b = binary.AppendUvarint(b, v.Start)
	b = appendDeadline(b, v.Deadline)
	return seal(row, append(b, v.Value...))
}

// DecodeVersion reads a row of the write family, whose key ends in the time commit. The version shares memory with stored.
func DecodeVersion(row []byte, commit uint64, stored []byte) (v Version, err error) {
	f, err := open(engine.Write, row, stored)
	if err != nil {
		return v, err
	}
	v.Commit, v.Kind = commit, Kind(f.byte())
	flags := f.byte()
	v.Long, v.Start = flags&flagLong != 0, f.number()
	v.Deadline = f.deadline(v.Kind, flags)
	v.Value = f.rest
	return v, f.end(engine.Write, (v.Kind == Put || v.Kind == Delete) && flags&^flagDeadline <= flagLong && v.Start < commit)
}

// DeadlineOf returns the encoded key and the deadline of a row in the write family. The deadline is 0
// if the row has none. It is meant for rows that were just written, and verifies no checksum.
func DeadlineOf(row, stored []byte) (key []byte, deadline uint64) {
	if len(stored) <= flagsIndex || stored[flagsIndex]&flagDeadline == 0 {
		return nil, 0
	}
	key, _, isVersion := SplitVersionKey(row)
	if !isVersion {
		return nil, 0
	}

	f := fields{rest: stored[flagsIndex+1:]}
	f.number() // the start
	return key, f.number()
}

// frontTime is the timestamp of a key's front row. It sorts before all versions and is
// later than any read.
const frontTime = ^uint64(0)

// Front is the row before all versions of a key. It holds the newest timestamps of transactions
// that left no version, so that a later transaction's prewrite need not look for its own row.
type Front struct {
	RolledBack uint64 // newest start of a transaction that was rolled back here
	Locked     uint64 // newest commit time of a transaction that only locked the key
}

func (f *Front) encode(row []byte) []byte {
	b := make([]byte, 0, 1+2*binary.MaxVarintLen64+sumBytes)
	b = binary.AppendUvarint(append(b, recordVersion), f.RolledBack)
	return seal(row, binary.AppendUvarint(b, f.Locked))
}

func decodeFront(row, stored []byte) (front Front, err error) {
	f, err := open(engine.Write, row, stored)
	if err != nil {
		return front, err
	}
	front.RolledBack, front.Locked = f.number(), f.number()
	return front, f.end(engine.Write, len(f.rest) == 0)
}
