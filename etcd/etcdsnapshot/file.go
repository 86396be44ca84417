package etcdsnapshot

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"hash/crc32"
	"io"
	"iter"
	"os"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/kv/overlay"
)

const (
	// indexMemory is for sorting the keys, without their values.
	indexMemory = 32 << 20

	// A database has whole sectors, so the size of a file shows whether a checksum follows.
	sectorBytes = 512
)

// File is a snapshot that has been checked. The caller must call Close.
type File struct {
	Revision int64
	Leases   map[int64]Lease // by their ids
	Users    int

	// LostLeases counts the keys whose lease is missing. They never expire in etcd, and Keys returns
	// them without a lease.
	LostLeases int

	// LongestKey and LargestRow are the greatest lengths of a key, and of a key with its value and its
	// revisions.
	LongestKey, LargestRow int

	// Sum is the SHA-256 of the database. Verified is set if the file has it too, as the db of a
	// member does not.
	Sum      []byte
	Verified bool

	data   io.ReaderAt
	sorter *overlay.Builder
	index  *overlay.Overlay // has the location of each key's last row
}

// Lease has the times of a lease in seconds. Remaining is the granted time unless etcd has saved
// another.
type Lease struct{ Granted, Remaining int64 }

// Open reads and checks a whole file, and sorts its keys in tempDir. A *BadFile describes what is
// wrong with the contents.
func Open(ctx context.Context, path, tempDir string) (*File, error) {
	info, err := os.Stat(path) // opening a pipe could wait for ever
	switch {
	case err != nil:
		return nil, err
	case info.IsDir():
		return nil, foreign("it is a directory")
	case !info.Mode().IsRegular():
		return nil, foreign("it is a pipe or a device, which cannot be read twice")
	}

	data, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return read(ctx, data, info.Size(), tempDir)
}

func read(ctx context.Context, data io.ReaderAt, size int64, tempDir string) (*File, error) {
	f := &File{Revision: 1, Leases: make(map[int64]Lease), data: data, sorter: overlay.NewBuilder(tempDir, indexMemory)}
	if err := f.load(ctx, size); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// Close closes the file, and removes the temporary ones.
func (f *File) Close() {
	f.sorter.Close()
	if closer, is := f.data.(io.Closer); is {
		_ = closer.Close() // nothing was written
	}
}

func (f *File) load(ctx context.Context, size int64) error {
	if err := checkKind(f.data, size); err != nil {
		return err
	}
	before, err := readMeta(f.data)
	if err != nil {
		return err
	}

	err = f.readAll(ctx, before, size)

	// A running etcd reuses pages, but only after it has changed a meta page. That also explains any
	// damage that was found.
	after, metaErr := readMeta(f.data)
	if metaErr == nil && after != before {
		return errChanging
	}
	return cmp.Or(err, metaErr)
}

// checkKind tells another kind of file from a damaged snapshot.
func checkKind(data io.ReaderAt, size int64) error {
	head := make([]byte, min(size, headerBytes+4))
	if err := readAt(data, head, 0); err != nil {
		return err
	}

	switch {
	case size == 0:
		return foreign("it is empty")
	case len(head) < headerBytes+4 || little.Uint32(head[headerBytes:]) != boltMagic:
		return foreign("it does not begin like a database of bbolt")
	}
	return nil
}

// readAll reads the pages while it calculates the checksum. A wrong checksum is reported first,
// because it explains any damage in the pages.
func (f *File) readAll(ctx context.Context, m meta, size int64) error {
	trailer := make([]byte, size%sectorBytes)
	size -= int64(len(trailer))

	if whole := uint64(size) / uint64(m.PageSize); whole < m.Pages {
		return damaged("it is cut off after %d of its %d pages", whole, m.Pages)
	}
	if len(trailer) != 0 && len(trailer) != sha256.Size {
		return damaged("it ends with %d bytes that are neither a page nor a checksum", len(trailer))
	}

	var checksum errgroup.Group
	checksum.Go(func() error { return f.checkSum(ctx, size, trailer) })
	err := f.readBuckets(ctx, &pageReader{file: f.data, meta: m, seen: make([]uint64, m.Pages/64+1)})
	if err := cmp.Or(checksum.Wait(), err); err != nil {
		return err
	}
	return f.surveyKeys(ctx)
}

// checkSum sets Sum and Verified. It reads the bytes after the database into trailer.
func (f *File) checkSum(ctx context.Context, size int64, trailer []byte) error {
	hash, buffer := sha256.New(), make([]byte, min(size, 1<<20))
	for offset := int64(0); offset < size; offset += int64(len(buffer)) {
		part := buffer[:min(int64(len(buffer)), size-offset)]
		if err := cmp.Or(ctx.Err(), readAt(f.data, part, offset)); err != nil {
			return err
		}
		_, _ = hash.Write(part) // it never fails
	}

	if err := readAt(f.data, trailer, size); err != nil {
		return err
	}
	f.Sum, f.Verified = hash.Sum(nil), len(trailer) > 0
	if f.Verified && !bytes.Equal(f.Sum, trailer) {
		return damaged("its SHA-256 differs from the one at its end")
	}
	return nil
}

// Keys returns the keys that have a prefix, in order. An error is the last element.
func (f *File) Keys(ctx context.Context, prefix []byte) iter.Seq2[*mvccpb.KeyValue, error] {
	return func(yield func(*mvccpb.KeyValue, error) bool) {
		for row, err := range sortedRows(ctx, f.index, prefix) {
			var kv *mvccpb.KeyValue
			if err == nil {
				kv, err = f.readKey(decodeLocation(row.Value))
			}
			if !yield(kv, err) || err != nil {
				return
			}
		}
	}
}

func (f *File) readKey(at location) (*mvccpb.KeyValue, error) {
	value := make([]byte, at.size)
	if err := readAt(f.data, value, at.offset); err != nil {
		return nil, err
	}
	if crc32.ChecksumIEEE(value) != at.checksum {
		return nil, errChanging
	}

	kv := new(mvccpb.KeyValue)
	err := proto.Unmarshal(value, kv)
	if _, found := f.Leases[kv.Lease]; !found {
		kv.Lease = 0
	}
	return kv, err
}
