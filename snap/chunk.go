package snap

import (
	"encoding/binary"
	"hash/crc32"
)

// A chunk is a part of a file in transit: an offset, a checksum that ties it to the
// file and the offset, and the data.
//
// ChunkName is Corrupt.File for a damaged chunk. Unlike a file, a chunk can be sent again.
const ChunkName = "chunk"

const chunkHeadBytes = 8 + 4

// sealChunk fills in the header of a chunk whose data is already in place.
func sealChunk(chunk []byte, of Manifest, offset int64) {
	binary.LittleEndian.PutUint64(chunk, uint64(offset))
	binary.LittleEndian.PutUint32(chunk[8:], chunkSum(chunk, of))
}

// openChunk checks a chunk. want is the expected offset.
func openChunk(chunk []byte, of Manifest, want int64) (data []byte, err error) {
	corrupt := func(what string) error { return &Corrupt{File: ChunkName, Offset: want, What: what} }
	if len(chunk) <= chunkHeadBytes {
		return nil, corrupt("cut off")
	}
	if chunkSum(chunk, of) != binary.LittleEndian.Uint32(chunk[8:]) {
		return nil, corrupt("checksum mismatch")
	}
	if at := binary.LittleEndian.Uint64(chunk); at != uint64(want) {
		return nil, corrupt("out of order")
	}
	data = chunk[chunkHeadBytes:]
	if int64(len(data)) > of.Bytes-want {
		return nil, corrupt("beyond the end of the file")
	}
	return data, nil
}

// chunkSum covers the file's identity, the offset and the bytes.
func chunkSum(chunk []byte, of Manifest) uint32 {
	var id [4 * 8]byte
	binary.LittleEndian.PutUint64(id[0:], of.Region)
	binary.LittleEndian.PutUint64(id[8:], of.Index)
	binary.LittleEndian.PutUint64(id[16:], uint64(of.Bytes))
	binary.LittleEndian.PutUint64(id[24:], uint64(of.Checksum))
	sum := crc32.Update(crc32.Checksum(id[:], castagnoli), castagnoli, chunk[:8])
	return crc32.Update(sum, castagnoli, chunk[chunkHeadBytes:])
}
