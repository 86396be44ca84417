package pebbledb

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math/bits"

	"github.com/cockroachdb/pebble/v2"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// checkManifest checks pebble's list of its tables, before pebble reads it.
//
// The list is a log of records, and pebble takes damage anywhere in it for a torn end:
// it would go back to the tables of that time and delete all newer ones. But each
// record is synced before the next is written, so no record can follow a torn one.
func checkManifest(o Options, dir string) error {
	found, err := pebble.Peek(dir, o.FS)
	if err != nil || !found.Exists {
		return nil // pebble reports other problems
	}
	f, err := o.FS.Open(found.ManifestFilename)
	if err != nil {
		return nil
	}
	defer f.Close()
	log, err := io.ReadAll(f)
	if err != nil {
		return errors.Wrapf(err, "read %s", found.ManifestFilename)
	}
	if at := damaged(log); at >= 0 {
		return &engine.Corrupt{Where: found.ManifestFilename,
			What: fmt.Sprintf("offset %d is damaged, but a record after it is intact", at)}
	}
	return nil
}

// The format of the log is LevelDB's: records in chunks, none of which crosses the end
// of a block.
const (
	blockBytes  = 32 << 10
	chunkHeader = 7 // checksum, length, kind

	chunkFull  = 1
	chunkFirst = 2
	chunkLast  = 4
)

// damaged returns the offset at which the intact chunks of a log end, if a record
// begins after it; otherwise -1.
func damaged(log []byte) int {
	at := 0
	for at < len(log) {
		if left := blockBytes - at%blockBytes; left < chunkHeader {
			at += left
			continue
		}
		size, _ := chunk(log, at)
		if size == 0 {
			break
		}
		at += size
	}
	for next := at + 1; next < len(log); next++ {
		if _, kind := chunk(log, next); kind == chunkFull || kind == chunkFirst {
			return at
		}
	}
	return -1
}

// chunk returns the size and kind of the intact chunk at an offset, or zeros.
func chunk(log []byte, at int) (size int, kind byte) {
	end := min(len(log), at-at%blockBytes+blockBytes)
	if end-at < chunkHeader {
		return 0, 0
	}
	size, kind = chunkHeader+int(binary.LittleEndian.Uint16(log[at+4:])), log[at+6]
	if kind < chunkFull || kind > chunkLast || at+size > end {
		return 0, 0
	}
	sum := crc32.Checksum(log[at+6:at+size], castagnoli)
	if bits.RotateLeft32(sum, 17)+0xa282ead8 != binary.LittleEndian.Uint32(log[at:]) {
		return 0, 0
	}
	return size, kind
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
