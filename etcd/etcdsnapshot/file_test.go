package etcdsnapshot

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"hash/fnv"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"google.golang.org/protobuf/proto"
)

func mustRead(t testing.TB, file []byte) *File {
	f, err := read(t.Context(), bytes.NewReader(file), int64(len(file)), t.TempDir())
	require.NoError(t, err)
	t.Cleanup(f.Close)
	return f
}

// put returns a change for edit. A nil message is an empty value.
func put(bucket string, key []byte, m proto.Message) func(*bbolt.Tx) error {
	return func(tx *bbolt.Tx) error {
		value, err := proto.Marshal(m)
		return errors.Join(err, tx.Bucket([]byte(bucket)).Put(key, value))
	}
}

func TestTheLastRowOfAKeyCounts(t *testing.T) {
	keys := someKeys(12, 3)
	db := withoutChecksum(build(t, keys))

	keys[1] = &mvccpb.KeyValue{Key: keys[1].Key, Value: []byte("new"), CreateRevision: 2, ModRevision: 2002, Version: 3}
	db = edit(t, db, put(keyBucket, encodeRevision(2002, 0), keys[1]))
	db = edit(t, db, put(keyBucket, append(encodeRevision(2003, 0), deletionMark), &mvccpb.KeyValue{Key: keys[0].Key}))
	db = edit(t, db, put(keyBucket, encodeRevision(5000, 0), nil)) // a bumped revision
	db = edit(t, db, put(leaseBucket, encodeLeaseID(9), &leasepb.Lease{ID: 9, TTL: 600, RemainingTTL: 300}))
	db = edit(t, db, put(userBucket, []byte("root"), nil))

	f := mustRead(t, db)
	requireKeys(t, keys[1:], f, "")
	requireKeys(t, keys[10:], f, "key-00001")
	require.EqualValues(t, 5000, f.Revision)
	require.Equal(t, Lease{Granted: 600, Remaining: 300}, f.Leases[9])
	require.Equal(t, 1, f.Users)
	require.False(t, f.Verified)
}

func TestAKeyWhoseLeaseEtcdHasLostIsPermanent(t *testing.T) {
	kv := &mvccpb.KeyValue{Key: []byte("z"), CreateRevision: 2, ModRevision: 3000, Version: 1, Lease: 5}
	db := edit(t, withoutChecksum(build(t, someKeys(2, 3))), put(keyBucket, encodeRevision(3000, 0), kv))
	sum := sha256.Sum256(db)

	f := mustRead(t, append(db, sum[:]...))
	require.Equal(t, 1, f.LostLeases)
	kv.Lease = 0
	requireKeys(t, []*mvccpb.KeyValue{kv}, f, "z")
}

// pageOf returns the first node of a kind that has several elements.
func pageOf(db []byte, kind uint16) (id uint64, page []byte) {
	for id = firstNode; ; id += 1 + uint64(decodeHeader(page).Overflow) {
		page = db[id*pageSize:]
		if header := decodeHeader(page); header.Kind == kind && header.Count > 1 {
			return id, page
		}
	}
}

func TestBadFilesAreRejected(t *testing.T) {
	file := build(t, someKeys(100, 1000))
	db := withoutChecksum(file)
	changed := func(original []byte, change func([]byte)) []byte {
		b := bytes.Clone(original)
		change(b)
		return b
	}
	child := func(n int, to func(branch uint64, page []byte) uint64) []byte {
		return changed(db, func(b []byte) {
			id, page := pageOf(b, branchPage)
			little.PutUint64(page[headerBytes+n*elementBytes+8:], to(id, page))
		})
	}
	leaf := func(change func(page []byte)) []byte {
		return changed(db, func(b []byte) {
			_, page := pageOf(b, leafPage)
			change(page)
		})
	}
	secondKey := func(page []byte) uint32 {
		const second = headerBytes + elementBytes
		return second + little.Uint32(page[second+4:])
	}
	key := func(kv *mvccpb.KeyValue) []byte { return edit(t, db, put(keyBucket, encodeRevision(3000, 0), kv)) }

	var compressed bytes.Buffer
	zipper := gzip.NewWriter(&compressed)
	_, err := zipper.Write(file)
	require.NoError(t, errors.Join(err, zipper.Close()))

	for _, c := range []struct {
		want string
		file []byte
	}{
		{"it is empty", nil},
		{"does not begin like a database", compressed.Bytes()},
		{"does not begin like a database", []byte("key,value\n")},
		{`without the bucket "key"`, edit(t, db, func(tx *bbolt.Tx) error { return tx.DeleteBucket([]byte(keyBucket)) })},
		{"cut off before byte", file[:100]},
		{"cut off after", file[:len(file)/2]},
		{"cut off after", db[:len(db)-pageSize]},
		{"neither a page nor a checksum", file[:len(file)-1]},
		{"SHA-256 differs", changed(file, func(b []byte) { b[len(b)-1] ^= 1 })},
		{"SHA-256 differs", changed(file, func(b []byte) { b[len(b)/2] ^= 1 })},
		{"meta page at byte 4096", changed(db, func(b []byte) { b[pageSize+40] ^= 1 })},
		{"is used twice", child(0, func(branch uint64, _ []byte) uint64 { return branch })},
		{"is used twice", child(1, func(_ uint64, page []byte) uint64 { return little.Uint64(page[headerBytes+8:]) })},
		{"refers to page 1099511627776", child(0, func(uint64, []byte) uint64 { return 1 << 40 })},
		{"wrong header", leaf(func(page []byte) { clear(page[:pageSize]) })},
		{"claims to have", leaf(func(page []byte) { page[15] = 0x7f })},
		{"not in its place", leaf(func(page []byte) { page[10]-- })},
		{"is empty", leaf(func(page []byte) { page[10] = 0 })},
		{"out of order", leaf(func(page []byte) { clear(page[secondKey(page):][:8]) })},
		{"do not fit", key(&mvccpb.KeyValue{Key: []byte("a"), CreateRevision: 2, ModRevision: 2, Version: 1})},
		{"lease 5, which is missing", key(&mvccpb.KeyValue{Key: []byte("a"), CreateRevision: 2, ModRevision: 3000, Version: 1, Lease: 5})},
		{"the lease at byte", edit(t, db, put(leaseBucket, encodeLeaseID(9), &leasepb.Lease{ID: 8, TTL: 5}))},
	} {
		path := filepath.Join(t.TempDir(), "file")
		require.NoError(t, os.WriteFile(path, c.file, 0o600))

		_, err := Open(t.Context(), path, t.TempDir())
		require.ErrorAs(t, err, new(*BadFile), c.want)
		require.ErrorContains(t, err, c.want)
	}

	_, err = Open(t.Context(), t.TempDir(), t.TempDir())
	require.ErrorContains(t, err, "it is a directory")
}

// changingFile becomes another file once its second meta page has been read.
type changingFile struct{ now, later []byte }

func (f *changingFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := bytes.NewReader(f.now).ReadAt(b, offset)
	if offset == pageSize {
		f.now = f.later
	}
	return n, err
}

func TestAChangingFileIsRejected(t *testing.T) {
	db := withoutChecksum(build(t, someKeys(3, 100)))
	later := edit(t, db, put(keyBucket, encodeRevision(5000, 0), nil))
	_, err := read(t.Context(), &changingFile{db, later}, int64(len(db)), t.TempDir())
	require.Equal(t, errChanging, err)

	f := mustRead(t, db)
	db[bytes.Index(db, []byte("key-000000"))+50] ^= 1
	for _, err = range f.Keys(t.Context(), nil) {
	}
	require.Equal(t, errChanging, err)
}

// FuzzRead overwrites parts of a database, since random bytes would not get past its meta pages.
func FuzzRead(f *testing.F) {
	own := withoutChecksum(build(f, someKeys(40, 1000)))
	ofBbolt := edit(f, withoutChecksum(build(f, someKeys(40, 200))), func(tx *bbolt.Tx) error {
		return errors.Join(put(keyBucket, encodeRevision(5000, 0), nil)(tx), put(userBucket, []byte("root"), nil)(tx))
	})
	for page := range uint8(len(own) / pageSize) {
		f.Add(false, page, uint16(8), []byte{branchPage}, uint16(0))
		f.Add(true, page, uint16(24), []byte{page, 0, 0, 0}, uint16(0))
	}
	dir := f.TempDir()

	f.Fuzz(func(t *testing.T, edited bool, page uint8, offset uint16, patch []byte, cut uint16) {
		db := slices.Clone(own)
		if edited {
			db = slices.Clone(ofBbolt)
		}
		copy(db[(int(page)*pageSize+int(offset)%pageSize)%len(db):], patch)
		for id := range metaPages {
			body := db[id*pageSize+headerBytes:][:metaBytes]
			little.PutUint64(body[metaBytes-8:], fnvOf(body[:metaBytes-8]))
		}
		db = db[:len(db)-int(cut)%len(db)]

		file, err := read(t.Context(), bytes.NewReader(db), int64(len(db)), dir)
		if err != nil {
			require.ErrorAs(t, err, new(*BadFile))
			return
		}
		defer file.Close()

		var last []byte
		for kv, err := range file.Keys(t.Context(), nil) {
			require.NoError(t, err, "a file that was accepted must be readable")
			require.True(t, bytes.Compare(last, kv.Key) < 0 && kv.ModRevision <= file.Revision)
			last = kv.Key
		}
	})
}

func fnvOf(b []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(b) // it never fails
	return h.Sum64()
}
