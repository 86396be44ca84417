package etcdsnapshot

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// someKeys returns ascending keys with random revisions up to 1,000. Every third has the lease -7.
func someKeys(n, valueBytes int) (keys []*mvccpb.KeyValue) {
	random := rand.New(rand.NewPCG(uint64(n), 0))
	for i := range n {
		kv := &mvccpb.KeyValue{
			Key: fmt.Appendf(nil, "key-%06d", i), Value: bytes.Repeat([]byte{byte(i)}, valueBytes),
			CreateRevision: 2, ModRevision: 2 + int64(random.Uint64()%999), Version: 1 + int64(i),
		}
		if i%3 == 0 {
			kv.Lease = -7
		}
		keys = append(keys, kv)
	}
	return keys
}

// build returns the file of revision 2,000, with the leases -7 and 9.
func build(t testing.TB, keys []*mvccpb.KeyValue) []byte {
	dir := t.TempDir()
	b := NewBuilder(dir, 1<<20)
	defer b.Close()

	require.NoError(t, b.AddLease(t.Context(), -7, 60))
	require.NoError(t, b.AddLease(t.Context(), 9, 600))
	for _, kv := range keys {
		require.NoError(t, b.AddKey(t.Context(), kv))
	}
	image, err := b.Finish(t.Context(), 2000)
	require.NoError(t, err)

	names, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, names, "a crash must leave no files")

	var file bytes.Buffer
	checksum, err := image.Write(t.Context(), &file)
	require.NoError(t, err)
	require.EqualValues(t, file.Len(), image.Size())
	return append(file.Bytes(), checksum...)
}

func withoutChecksum(file []byte) []byte { return bytes.Clone(file[:len(file)-sha256.Size]) }

// edit lets bbolt check a database and change it, and returns the result.
func edit(t testing.TB, database []byte, change func(*bbolt.Tx) error) []byte {
	path := filepath.Join(t.TempDir(), "db")
	require.NoError(t, os.WriteFile(path, database, 0o600))
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true, NoGrowSync: true})
	require.NoError(t, err)

	require.NoError(t, db.View(func(tx *bbolt.Tx) error { return <-tx.Check() }))
	require.NoError(t, db.Update(change))
	require.NoError(t, db.Close())

	database, err = os.ReadFile(path)
	require.NoError(t, err)
	return database
}

func TestBboltAcceptsEveryShapeOfTree(t *testing.T) {
	// Each of the large values fills a leaf, so the counts pass those at which a branch is complete.
	for _, c := range [][2]int{
		{0, 0}, {1, 0}, {5000, 1}, {3, 1 << 20},
		{99, leafBytes}, {100, leafBytes}, {101, leafBytes}, {102, leafBytes}, {200, leafBytes}, {201, leafBytes},
	} {
		keys := someKeys(c[0], c[1])
		file := build(t, keys)

		f := mustRead(t, file)
		require.True(t, f.Verified)
		require.EqualValues(t, 2001, f.Revision)
		require.Equal(t, map[int64]Lease{-7: {60, 60}, 9: {600, 600}}, f.Leases)
		requireKeys(t, keys, f, "")

		edit(t, withoutChecksum(file), func(tx *bbolt.Tx) error {
			rows := tx.Bucket([]byte(keyBucket))
			require.Equal(t, len(keys)+1, rows.Stats().KeyN)
			require.NoError(t, rows.ForEach(func(key, value []byte) error {
				require.Equal(t, len(value), len(rows.Get(key)), "the branches must lead to each row")
				return nil
			}))

			// A compaction rebalances the tree like this.
			last, _ := rows.Cursor().Last()
			require.Equal(t, append(encodeRevision(2000, 0), deletionMark), last)
			return rows.Delete(last)
		})
	}
}

func TestTheFormatIsPinned(t *testing.T) {
	want, err := os.ReadFile("testdata/three-keys.db")
	require.NoError(t, err)
	require.True(t, bytes.Equal(want, build(t, someKeys(3, 5))), "FORMAT.md describes these bytes")
}

func TestLeasesHaveNoRemainingTime(t *testing.T) {
	edit(t, withoutChecksum(build(t, nil)), func(tx *bbolt.Tx) error {
		require.Equal(t, "\x08\x09\x10\xd8\x04", string(tx.Bucket([]byte(leaseBucket)).Get(encodeLeaseID(9))))
		return nil
	})
}

func TestABuilderLeavesSpaceOnTheDisk(t *testing.T) {
	b := NewBuilder(t.TempDir(), 1<<20)
	defer b.Close()
	b.diskUsage = func(string) (vfs.DiskUsage, error) {
		return vfs.DiskUsage{TotalBytes: 800 << 20, AvailBytes: 120 << 20}, nil
	}

	var err error
	for _, kv := range someKeys(17, 1<<20) {
		if err = b.AddKey(t.Context(), kv); err != nil {
			break
		}
	}
	require.ErrorAs(t, err, new(*DiskError))
	require.ErrorContains(t, err, "must stay free")
}

func TestABuilderNamesAMissingDirectory(t *testing.T) {
	b := NewBuilder(filepath.Join(t.TempDir(), "missing"), 1<<20)
	defer b.Close()

	_, err := b.Finish(t.Context(), 1)
	require.ErrorAs(t, err, new(*DiskError))
	require.ErrorContains(t, err, "missing")
}

func requireKeys(t testing.TB, want []*mvccpb.KeyValue, f *File, prefix string) {
	n := 0
	for kv, err := range f.Keys(t.Context(), []byte(prefix)) {
		require.NoError(t, err)
		require.True(t, n < len(want) && proto.Equal(want[n], kv), "key number %d is %s", n, kv.Key)
		n++
	}
	require.Equal(t, len(want), n)
}
