package badgerdb

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/atomicfile"
)

// Badger's manifest is a header and records, each appended and synced under one lock;
// so only the last record can have been cut off by a power loss. Badger notices when it
// is short, but rejects the whole database when it has its length and lacks sectors of
// its content.
const (
	manifestFile   = "MANIFEST"
	manifestHeader = 8
	recordHeader   = 4 + 4 // length, checksum
	sectorBytes    = 512
)

// cutTornRecord removes the last record of the manifest if it was never written
// completely. The changes in it were not synced, so nothing relies on them. A record
// that is damaged in another way stays: it may have been durable, and Badger rejects
// it.
func cutTornRecord(dir string) error {
	path := filepath.Join(dir, manifestFile)
	content, err := os.ReadFile(path)
	if os.IsNotExist(err) {
		return nil
	} else if err != nil {
		return errors.Wrap(err, "read the manifest")
	}
	sound := soundLength(content)
	if sound == len(content) || !isTorn(content, sound) {
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return errors.Wrap(err, "cut the manifest")
	}
	err = f.Truncate(int64(sound))
	if err == nil {
		err = f.Sync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	return errors.Wrap(err, "cut the manifest")
}

// settle syncs the manifest and the directory: an earlier process may have died between
// writing and syncing them. Badger trusts the manifest and deletes tables according to
// it. The tables themselves were synced before the manifest named them.
func settle(dir string) error {
	f, err := os.OpenFile(filepath.Join(dir, manifestFile), os.O_WRONLY, 0)
	if err == nil {
		err = f.Sync()
		if closeErr := f.Close(); err == nil {
			err = closeErr
		}
	} else if os.IsNotExist(err) {
		err = nil
	}
	if err != nil {
		return errors.Wrap(err, "sync the manifest")
	}
	return errors.Wrap(atomicfile.SyncDir(dir), "sync the engine's directory")
}

// soundLength returns the offset of the first record that is not intact. Zeroes are a
// whole record of no content, which Badger writes into a new manifest and which lost
// sectors look like; they count if a record with content comes after them.
func soundLength(manifest []byte) (sound int) {
	at := min(manifestHeader, len(manifest))
	sound = at
	for len(manifest)-at >= recordHeader {
		end := at + recordHeader + int(binary.BigEndian.Uint32(manifest[at:]))
		if end > len(manifest) || binary.BigEndian.Uint32(manifest[at+4:]) !=
			crc32.Checksum(manifest[at+recordHeader:end], castagnoli) {
			break
		}
		if end > at+recordHeader {
			sound = end
		}
		at = end
	}
	return sound
}

// isTorn reports whether the rest of the manifest looks like one record of which some
// sectors were not written: in one of them, all of its bytes are zero.
func isTorn(manifest []byte, from int) bool {
	for at := from; at < len(manifest); {
		end := min(len(manifest), at-at%sectorBytes+sectorBytes)
		if isZero(manifest[at:end]) {
			return true
		}
		at = end
	}
	return false
}

func isZero(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}
