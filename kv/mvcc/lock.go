package mvcc

import (
	"encoding/binary"

	"github.com/flotillakv/flotilla/engine"
)

// Kind is a transaction's operation on a key. The numbers are stored on disk.
type Kind uint8

const (
	Put      Kind = 1
	Delete   Kind = 2
	LockOnly Kind = 3 // the key is locked and does not change

	// Pessimistic is a lock that precedes the prewrite. Reads ignore it, and it is never committed.
	Pessimistic Kind = 4
)

// ValueInline is the longest value that is stored inside the lock and the version. Longer
// values have their own row. Clients split a commit at 16 KiB of keys, so the versions of
// 8,192 two-byte keys must fit one log entry.
const ValueInline = 896

// HeadBytes is the length of a value's head: its beginning, which the lock and the version of a long
// value may repeat. A scan that needs no more then does not read the value.
const HeadBytes = 32

// Lock is the row that a prewrite or a pessimistic lock leaves in the lock family.
type Lock struct {
	Kind      Kind
	Start     uint64 // identifies the transaction
	Primary   []byte // a user key
	TTL       uint64 // milliseconds after Start
	TxnSize   uint64 // keys of the transaction in this region, as the client reports
	MinCommit uint64 // the commit time is at least this
	ForUpdate uint64 // of a Pessimistic lock: no commit of the key is later
	Long      bool   // the value has a row of its own
	Value     []byte // of a Put; if that is Long, it is empty or the head

	// Async means that the transaction is committed once all of its keys are locked, at
	// the largest MinCommit. Its primary lock lists the other user keys in Secondaries.
	Async       bool
	Secondaries [][]byte

	Deadline uint64 // of a Put; see Version
}

const (
	flagLong     = 1 // the value has a row of its own
	flagAsync    = 2 // locks only: a list of secondaries follows the primary
	flagDeadline = 4 // a deadline precedes the value
)

func flags(long bool) byte {
	if long {
		return flagLong
	}
	return 0
}

// flagsIndex is the position of the flags in a lock and in a version.
const flagsIndex = 2

// appendDeadline adds a deadline and its flag to a record, unless the deadline is 0.
func appendDeadline(record []byte, deadline uint64) []byte {
	if deadline == 0 {
		return record
	}
	record[flagsIndex] |= flagDeadline
	return binary.AppendUvarint(record, deadline)
}

// deadline reads what appendDeadline has written.
func (f *fields) deadline(kind Kind, flags byte) uint64 {
	if flags&flagDeadline == 0 {
		return 0
	}
	deadline := f.number()
	f.bad = f.bad || kind != Put || deadline == 0
	return deadline
}

func (l *Lock) encode(key []byte) []byte {
	b := make([]byte, 0, 3+5*binary.MaxVarintLen64+len(l.Primary)+len(l.Value)+sumBytes)
	b = append(b, recordVersion, byte(l.Kind), flags(l.Long))
	b = binary.AppendUvarint(b, l.Start)
	b = binary.AppendUvarint(b, l.TTL)
	b = binary.AppendUvarint(b, l.TxnSize)
	b = binary.AppendUvarint(b, l.MinCommit)
	if l.Kind == Pessimistic {
		b = binary.AppendUvarint(b, l.ForUpdate)
	}
	b = binary.AppendUvarint(b, uint64(len(l.Primary)))
	b = append(b, l.Primary...)
	if l.Async {
		b[flagsIndex] |= flagAsync
		b = binary.AppendUvarint(b, uint64(len(l.Secondaries)))
		for _, other := range l.Secondaries {
			b = append(binary.AppendUvarint(b, uint64(len(other))), other...)
		}
	}
	b = appendDeadline(b, l.Deadline)
	return seal(key, append(b, l.Value...))
}

// DecodeLock reads a row of the lock family. The lock shares memory with stored.
func DecodeLock(key, stored []byte) (l Lock, err error) {
	f, err := open(engine.Lock, key, stored)
	if err != nil {
		return l, err
	}
	l.Kind = Kind(f.byte())
	flags := f.byte()
	l.Long, l.Async = flags&flagLong != 0, flags&flagAsync != 0
	l.Start, l.TTL, l.TxnSize, l.MinCommit = f.number(), f.number(), f.number(), f.number()
	if l.Kind == Pessimistic {
		l.ForUpdate = f.number()
		l.Primary = f.bytes()
		return l, f.end(engine.Lock, flags == 0 && len(f.rest) == 0)
	}
	l.Primary = f.bytes()
	if l.Async {
		for n := f.number(); n > 0 && !f.bad; n-- {
			l.Secondaries = append(l.Secondaries, f.bytes())
		}
	}
	l.Deadline = f.deadline(l.Kind, flags)
	if len(f.rest) > 0 {
		l.Value = f.rest
	}
	return l, f.end(engine.Lock, l.Kind >= Put && l.Kind <= LockOnly && flags <= flagLong|flagAsync|flagDeadline)
}
