package mvcc

import (
	"encoding/binary"

	"github.com/flotillakv/flotilla/engine"
)

// The default family holds at most one row for each key and transaction, the transaction's
// "own row". These are its kinds; the numbers are stored on disk.
const (
	ownLong       = 1 // the value, for the lock and later for the version
	ownRolledBack = 2 // the transaction was rolled back on this key
	ownLocked     = 3 // the transaction only locked the key, and committed
)

// End is a transaction's outcome on one key.
type End struct {
	Commit     uint64 // 0: not committed
	RolledBack bool
}

// Known reports whether the transaction committed or rolled back on the key.
func (e End) Known() bool { return e.RolledBack || e.Commit != 0 }

func encodeOwn(row []byte, what byte, body []byte) []byte {
	b := append(make([]byte, 0, 2+len(body)+sumBytes), recordVersion, what)
	return seal(row, append(b, body...))
}

// own is a decoded own row.
type own struct {
	what byte
	body []byte
}

func decodeOwn(row, stored []byte) (o own, err error) {
	f, err := open(engine.Default, row, stored)
	if err != nil {
		return o, err
	}
	o.what, o.body = f.byte(), f.rest
	return o, f.end(engine.Default, o.what >= ownLong && o.what <= ownLocked)
}

// end returns the outcome that the row records. A long value records none; its version does.
func (o own) end() (e End, err error) {
	switch o.what {
	case ownRolledBack:
		return End{RolledBack: true}, nil
	case ownLocked:
		f := fields{rest: o.body}
		e.Commit = f.number()
		return e, f.end(engine.Default, len(f.rest) == 0 && e.Commit != 0)
	}
	return End{}, nil
}

func commitTime(at uint64) []byte { return binary.AppendUvarint(nil, at) }
