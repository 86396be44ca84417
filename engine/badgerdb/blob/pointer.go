package blob

import "encoding/binary"

// Pointer is the location of bytes in a file.
type Pointer struct {
	File   uint32
	Offset uint32
	Bytes  uint32
}

// Append appends the encoded pointer to buf.
func (p Pointer) Append(buf []byte) []byte {
	buf = binary.AppendUvarint(buf, uint64(p.File))
	buf = binary.AppendUvarint(buf, uint64(p.Offset))
	return binary.AppendUvarint(buf, uint64(p.Bytes))
}

// ParsePointer is the inverse of Append. It reports whether the encoding is valid.
func ParsePointer(encoded []byte) (p Pointer, ok bool) {
	for _, field := range []*uint32{&p.File, &p.Offset, &p.Bytes} {
		value, n := binary.Uvarint(encoded)
		if n <= 0 || value > 1<<32-1 {
			return Pointer{}, false
		}
		*field, encoded = uint32(value), encoded[n:]
	}
	return p, len(encoded) == 0
}

// PointerBytes is the maximum size of an encoded pointer.
const PointerBytes = 3 * binary.MaxVarintLen32
