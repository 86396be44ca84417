package badgerdb

import (
	"bytes"
	"encoding/binary"

	"github.com/flotillakv/flotilla/engine"
)

// The first byte of a stored key is its key space; see FORMAT.md.
const (
	ownSpace   = 0x00 // the engine's own records
	pieceSpace = 0x80 // plus a family: the pieces of its long values
)

var (
	// anchorKey is greater than all other keys; see anchor.go.
	anchorKey = []byte{0xff}
	// scratchKey is the key that Flush writes and drops.
	scratchKey = []byte{ownSpace, 2}
)

func appendKey(buf []byte, cf engine.CF, key []byte) []byte {
	return append(append(buf, byte(cf)), key...)
}

// familyEnd returns a stored key of a family that follows the longest key there can be.
func familyEnd(family byte) []byte {
	key := bytes.Repeat([]byte{0xff}, 1+mostKeyBytes+1)
	key[0] = family
	return key
}

// appendPieceKey makes the key of a piece out of that of its value.
func appendPieceKey(buf, storedKey []byte, piece int) []byte {
	start := len(buf)
	buf = append(buf, storedKey...)
	buf[start] |= pieceSpace
	return binary.BigEndian.AppendUint32(buf, uint32(piece))
}
