package logstore

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// fillRecorder is a file system that observes the writes and syncs of the one file that it creates.
type fillRecorder struct {
	vfs.FS
	file recordedFile
}

func (r *fillRecorder) Create(name string, category vfs.DiskWriteCategory) (_ vfs.File, err error) {
	r.file.File, err = r.FS.Create(name, category)
	return &r.file, err
}

type recordedFile struct {
	vfs.File
	written, largest int
	syncedAt         []int
}

func (f *recordedFile) Write(p []byte) (int, error) {
	f.written += len(p)
	f.largest = max(f.largest, len(p))
	return f.File.Write(p)
}

func (f *recordedFile) SyncData() error {
	f.syncedAt = append(f.syncedAt, f.written)
	return f.File.SyncData()
}

func TestASegmentIsFilledWithSmallWritesAndFewSyncs(t *testing.T) {
	const size = 2<<20 + 20<<10
	recorder := &fillRecorder{FS: vfs.NewMem()}
	f := files{fs: recorder}
	require.NoError(t, f.fill("segment", segmentHeader{number: 1, size: size}))

	require.LessOrEqual(t, recorder.file.largest, 16<<10)
	require.Equal(t, []int{1 << 20, 2 << 20, size}, recorder.file.syncedAt)
}
