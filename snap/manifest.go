package snap

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// Key names a snapshot: the data of a region as it is when its log has been
// applied up to an index.
type Key struct {
	Region uint64 `json:"region"`
	Term   uint64 `json:"term"` // of the entry at Index
	Index  uint64 `json:"index"`
}

func (k Key) String() string { return fmt.Sprintf("region %d at %d/%d", k.Region, k.Term, k.Index) }

// Header describes the region of a file. The package carries the encoded descriptor and
// configuration and does not look into them.
type Header struct {
	Key
	Descriptor []byte // of the region, as of Index
	ConfState  []byte // of the Raft group, as of Index
}

// validateRange rejects the Local family, unknown families, and empty or inverted ranges.
func validateRange(r engine.Range) error {
	if !r.CF.Valid() || r.CF == engine.Local {
		return errors.Errorf("column family %d is not allowed in a snapshot", r.CF)
	}
	if len(r.To) > 0 && bytes.Compare(r.From, r.To) >= 0 {
		return errors.Errorf("column family %s: the range is empty", r.CF)
	}
	return nil
}

// validateRanges requires at most one range per family, in the order of families.
func validateRanges(ranges []engine.Range) error {
	for i, r := range ranges {
		if err := validateRange(r); err != nil {
			return err
		}
		if i > 0 && ranges[i-1].CF >= r.CF {
			return errors.Errorf("column family %s is out of order", r.CF)
		}
	}
	return nil
}

// Section sums up one column family of a file.
type Section struct {
	CF       engine.CF `json:"-"`
	Rows     uint64    `json:"rows"`
	Bytes    uint64    `json:"bytes"`    // of keys and values
	Checksum uint32    `json:"checksum"` // of the encoded rows
}

// Manifest describes a complete file. It travels with the Raft message, ahead of the
// file, and the receiver checks the file against it. Two files with equal manifests
// count as the same file.
type Manifest struct {
	Key
	Bytes    int64     `json:"bytes"`    // of the file
	Checksum uint32    `json:"checksum"` // of the file up to its end frame
	Sections []Section `json:"-"`        // in the order of families
}

// Equal reports whether two manifests describe the same file.
func (m Manifest) Equal(o Manifest) bool {
	return m.Key == o.Key && m.Bytes == o.Bytes && m.Checksum == o.Checksum && slices.Equal(m.Sections, o.Sections)
}

// Rows returns the number of rows of all families.
func (m Manifest) Rows() (rows uint64) {
	for _, s := range m.Sections {
		rows += s.Rows
	}
	return rows
}

// DataBytes returns the sum of the lengths of all keys and values.
func (m Manifest) DataBytes() (bytes uint64) {
	for _, s := range m.Sections {
		bytes += s.Bytes
	}
	return bytes
}

const (
	manifestFixed   = 1 + 5*8 - 4 + 1 // version, key, bytes, checksum, number of sections
	manifestSection = 1 + 8 + 8 + 4
	manifestSum     = 4
)

// Marshal encodes the manifest; see FORMAT.md.
func (m Manifest) Marshal() []byte {
	b := make([]byte, 0, manifestFixed+len(m.Sections)*manifestSection+manifestSum)
	b = append(b, Format)
	b = binary.LittleEndian.AppendUint64(b, m.Region)
	b = binary.LittleEndian.AppendUint64(b, m.Term)
	b = binary.LittleEndian.AppendUint64(b, m.Index)
	b = binary.LittleEndian.AppendUint64(b, uint64(m.Bytes))
	b = binary.LittleEndian.AppendUint32(b, m.Checksum)
	b = append(b, byte(len(m.Sections)))
	for _, s := range m.Sections {
		b = append(b, byte(s.CF))
		b = binary.LittleEndian.AppendUint64(b, s.Rows)
		b = binary.LittleEndian.AppendUint64(b, s.Bytes)
		b = binary.LittleEndian.AppendUint32(b, s.Checksum)
	}
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// UnmarshalManifest is the inverse of Marshal. Its error is *Newer or *Corrupt.
func UnmarshalManifest(b []byte) (Manifest, error) {
	const name = "manifest"
	if len(b) > 0 && b[0] > Format {
		return Manifest{}, &Newer{File: name, Format: uint32(b[0]), Known: Format}
	}
	if len(b) < manifestFixed+manifestSum || b[0] != Format {
		return Manifest{}, &Corrupt{File: name, What: "cut off"}
	}
	body, sum := b[:len(b)-manifestSum], b[len(b)-manifestSum:]
	if crc32.Checksum(body, castagnoli) != binary.LittleEndian.Uint32(sum) {
		return Manifest{}, &Corrupt{File: name, What: "checksum mismatch"}
	}
	m := Manifest{
		Key: Key{
			Region: binary.LittleEndian.Uint64(body[1:]),
			Term:   binary.LittleEndian.Uint64(body[9:]),
			Index:  binary.LittleEndian.Uint64(body[17:]),
		},
		Bytes:    int64(binary.LittleEndian.Uint64(body[25:])),
		Checksum: binary.LittleEndian.Uint32(body[33:]),
	}
	sections := body[manifestFixed:]
	if len(sections) != int(body[manifestFixed-1])*manifestSection {
		return Manifest{}, &Corrupt{File: name, What: "wrong number of sections"}
	}
	for ; len(sections) > 0; sections = sections[manifestSection:] {
		m.Sections = append(m.Sections, Section{
			CF:       engine.CF(sections[0]),
			Rows:     binary.LittleEndian.Uint64(sections[1:]),
			Bytes:    binary.LittleEndian.Uint64(sections[9:]),
			Checksum: binary.LittleEndian.Uint32(sections[17:]),
		})
	}
	return m, m.validate()
}

func (m Manifest) validate() error {
	if m.Bytes < smallestFile {
		return &Corrupt{File: "manifest", What: "invalid file size"}
	}
	for i, s := range m.Sections {
		if !s.CF.Valid() || s.CF == engine.Local || i > 0 && m.Sections[i-1].CF >= s.CF {
			return &Corrupt{File: "manifest", What: "invalid column families"}
		}
	}
	return nil
}
