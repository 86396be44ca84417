package blob_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine/badgerdb/blob"
)

func stage(t *testing.T, f *blob.Files, text string) blob.Pointer {
	t.Helper()
	p, err := f.Stage(func(buf []byte) []byte { return append(buf, text...) })
	require.NoError(t, err)
	return p
}

func requireText(t *testing.T, f *blob.Files, p blob.Pointer, want string) {
	t.Helper()
	got, err := f.Read(p)
	require.NoError(t, err)
	require.Equal(t, want, string(got))
}

func TestFilesGrowAndGo(t *testing.T) {
	fs := vfs.NewMem()
	f, err := blob.Open(fs, "", 10)
	require.NoError(t, err)
	require.NoError(t, f.Write(), "nothing is staged")
	a, b := stage(t, f, "first"), stage(t, f, "second, and long")
	_, err = f.Read(a)
	require.ErrorIs(t, err, blob.ErrMissing, "it is not written")
	require.NoError(t, f.Write())
	c := stage(t, f, "third")
	require.NoError(t, f.Write())
	requireText(t, f, a, "first")
	requireText(t, f, b, "second, and long")
	requireText(t, f, c, "third")
	require.Equal(t, a.File, b.File)
	require.Equal(t, a.File+1, c.File, "the first file was full")
	require.EqualValues(t, 26, f.Bytes())
	require.Equal(t, map[uint32]int64{a.File: 21}, f.Full())

	require.NoError(t, f.Sync())
	require.NoError(t, f.Remove([]uint32{a.File, 99}, func() {}))
	_, err = f.Read(b)
	require.ErrorIs(t, err, blob.ErrMissing)
	require.NoError(t, f.Close())

	f, err = blob.Open(fs, "", 10)
	require.NoError(t, err)
	requireText(t, f, c, "third")
	require.Empty(t, f.Full())
	require.Equal(t, c.File+1, stage(t, f, "fourth").File, "an old file gets no more")
	require.NoError(t, f.Close())
}

// What Sync has made durable is there after a power cut, with its name.
func TestSyncedBytesSurvive(t *testing.T) {
	fs := vfs.NewCrashableMem()
	f, err := blob.Open(fs, "", 10)
	require.NoError(t, err)
	var kept []blob.Pointer
	for range 3 {
		kept = append(kept, stage(t, f, "ten bytes.."))
		require.NoError(t, f.Write())
	}
	require.NoError(t, f.Sync())
	kept = append(kept, stage(t, f, "of the next file"))
	require.NoError(t, f.Write())
	require.NoError(t, f.Sync())
	lost := stage(t, f, "lost")
	require.NoError(t, f.Write())

	f, err = blob.Open(fs.CrashClone(vfs.CrashCloneCfg{}), "", 10)
	require.NoError(t, err)
	for i, text := range []string{"ten bytes..", "ten bytes..", "ten bytes..", "of the next file"} {
		requireText(t, f, kept[i], text)
	}
	_, err = f.Read(lost)
	require.ErrorIs(t, err, blob.ErrMissing)
}

func FuzzParsePointer(f *testing.F) {
	f.Add(blob.Pointer{File: 1, Offset: 1 << 31, Bytes: 1000}.Append(nil))
	f.Add([]byte{0x80})
	f.Fuzz(func(t *testing.T, encoded []byte) {
		p, ok := blob.ParsePointer(encoded)
		again := p.Append(nil)
		if q, same := blob.ParsePointer(again); ok && (!same || p != q || len(again) > blob.PointerBytes) {
			t.Fatalf("%x is %+v, but that is %x", encoded, p, again)
		}
	})
}
