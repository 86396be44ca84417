package badgerdb

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/dgraph-io/badger/v4/y"

	"github.com/flotillakv/flotilla/engine"
)

func FuzzOpenEnvelope(f *testing.F) {
	key := []byte("\x04key")
	f.Add(key, appendEnvelope(nil, kindWhole, key, []byte("value")))
	f.Add(key, appendEnvelope(nil, kindPieces, key, pieces{600 << 10, 2}.append(nil)))
	f.Add([]byte{}, []byte{})
	f.Fuzz(func(t *testing.T, key, stored []byte) {
		kind, payload, err := openEnvelope(key, stored)
		if err != nil {
			return
		}
		if again := appendEnvelope(nil, kind, key, payload); !bytes.Equal(again, stored) {
			t.Fatalf("%x opened, but %x was stored", again, stored)
		}
		if p, err := parsePieces(key, payload); err == nil && (p.count <= 0 || p.bytes < p.count || p.bytes > maxValueBytes) {
			t.Fatalf("%x is described as %+v", payload, p)
		}
	})
}

func FuzzBlock(f *testing.F) {
	key := y.KeyWithTs([]byte("\x04key"), 1)
	block := binary.NativeEndian.AppendUint16(make([]byte, 2), uint16(len(key)))
	block = appendEnvelope(append(append(block, key...), 0, 0, 0), kindWhole, y.ParseKey(key), []byte("value"))
	f.Add(append(block, 0, 0, 0, 0, 0, 0, 0, 1), uint32(1))
	f.Fuzz(func(t *testing.T, data []byte, mismatch uint32) {
		_, _, intact := cutChecksum(data)
		if hidesNothing(data) && !intact {
			t.Fatalf("%x passes without a checksum", data)
		}
		explainedByValue(data, mismatch) // must not panic
	})
}

func FuzzSoundLength(f *testing.F) {
	f.Add([]byte("Bdgr\x00\x00\x00\x08\x00\x00\x00\x00\x00\x00\x00\x00"))
	f.Add([]byte("Bdgr\x00\x00\x00\x08\x00\x00\x00\x01\xff\xff\xff\xff?"))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, manifest []byte) {
		sound := soundLength(manifest)
		if sound < 0 || sound > len(manifest) || soundLength(manifest[:sound]) != sound {
			t.Fatalf("%d of %d bytes are sound", sound, len(manifest))
		}
		isTorn(manifest, sound)
	})
}

func FuzzPieceKeys(f *testing.F) {
	f.Add([]byte("a"), 1, []byte("a\x00\x00\x00\x01"), 0)
	f.Fuzz(func(t *testing.T, key1 []byte, piece1 int, key2 []byte, piece2 int) {
		piece1, piece2 = int(uint32(piece1)), int(uint32(piece2))
		a := appendPieceKey(nil, appendKey(nil, engine.Raw, key1), piece1)
		b := appendPieceKey(nil, appendKey(nil, engine.Raw, key2), piece2)
		if bytes.Equal(a, b) != (bytes.Equal(key1, key2) && piece1 == piece2) {
			t.Fatalf("%q/%d and %q/%d share a piece key", key1, piece1, key2, piece2)
		}
	})
}
