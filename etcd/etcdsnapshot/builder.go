package etcdsnapshot

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/kv/overlay"
)

// spaceInterval is the number of bytes between two checks of the free space.
const spaceInterval = 16 << 20

// Builder collects the contents of a snapshot. It is not safe for concurrent use, or after an error.
// The caller must call Close.
type Builder struct {
	dir       string
	diskUsage func(dir string) (vfs.DiskUsage, error)
	rows      *overlay.Builder // by the results of bucketPrefix and the keys in the buckets

	keys           int64
	newest         int64 // the highest revision of a key
	bytes, checked uint64
}

// NewBuilder returns a builder that sorts in about so much memory. Its files in dir take up to twice
// the size of the data.
func NewBuilder(dir string, memory int) *Builder {
	return &Builder{dir: dir, diskUsage: vfs.Default.GetDiskUsage, rows: overlay.NewBuilder(dir, memory)}
}

// Close removes the temporary files, which the Image needs too.
func (b *Builder) Close() { b.rows.Close() }

// AddKey adds a key that has not been added yet.
func (b *Builder) AddKey(ctx context.Context, kv *mvccpb.KeyValue) error {
	value, err := proto.Marshal(kv)
	if err != nil {
		return err
	}

	b.keys++
	b.newest = max(b.newest, kv.ModRevision)
	return b.put(ctx, keyBucket, encodeRevision(kv.ModRevision, b.keys), value)
}

// AddLease adds a lease, to which etcd gives its full time to live when it starts.
//
// The row could also have a remaining time. But etcd clears that only if its checkpoints of leases
// are on. Otherwise each renewal would get the remaining time, while the holder counts on the full one.
func (b *Builder) AddLease(ctx context.Context, id, ttl int64) error {
	value, err := proto.Marshal(&leasepb.Lease{ID: id, TTL: ttl})
	if err != nil {
		return err
	}
	return b.put(ctx, leaseBucket, encodeLeaseID(id), value)
}

func bucketPrefix(bucket string) []byte { return []byte(bucket + "/") }

func (b *Builder) put(ctx context.Context, bucket string, key, value []byte) error {
	row := append(bucketPrefix(bucket), key...)
	b.bytes += uint64(len(row) + len(value))

	if b.bytes >= b.checked+spaceInterval {
		b.checked = b.bytes

		// A merge copies up to all rows before it frees their old files.
		disk, err := b.diskUsage(b.dir)
		if err == nil {
			err = checkSpace(disk, b.bytes+spaceInterval)
		}
		if err != nil {
			return b.diskError(ctx, err)
		}
	}
	return b.diskError(ctx, b.rows.Put(ctx, row, value, 0))
}

func (b *Builder) diskError(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	return &DiskError{b.dir, err}
}

// Finish returns the snapshot of the revision at which the keys were read.
//
// etcd continues at the next revision, and has all earlier ones compacted. The snapshot lacks the
// deletions of its own revision, so a watch must not start there.
func (b *Builder) Finish(ctx context.Context, revision int64) (*Image, error) {
	if revision < b.newest {
		return nil, fmt.Errorf("the snapshot is of revision %d, but has a key of revision %d", revision, b.newest)
	}

	// etcd's tools take the last row for the revision, as when they bump it. This one deletes the empty
	// key, which cannot exist.
	if revision > b.newest {
		if err := b.put(ctx, keyBucket, append(encodeRevision(revision, 0), deletionMark), nil); err != nil {
			return nil, err
		}
	}
	for _, mark := range compactionMarks {
		if err := b.put(ctx, metaBucket, []byte(mark), encodeRevision(revision+1, 0)); err != nil {
			return nil, err
		}
	}

	sorted, err := b.rows.Finish(ctx)
	if err != nil {
		return nil, b.diskError(ctx, err)
	}

	// The first pages of the file name its last ones, so a trial run finds their ids.
	image := &Image{rows: sorted}
	if image.root, image.pages, err = image.writeNodes(ctx, io.Discard); err != nil {
		return nil, b.diskError(ctx, err)
	}
	return image, nil
}

// Image is a snapshot file that is produced while it is written.
type Image struct {
	rows        *overlay.Overlay
	root, pages uint64
}

// Size returns the bytes of the database.
func (i *Image) Size() int64 { return int64(i.pages) * pageSize }

// Write writes the database, and returns the checksum that must follow it in the file.
func (i *Image) Write(ctx context.Context, w io.Writer) (checksum []byte, _ error) {
	hash := sha256.New()
	w = io.MultiWriter(w, hash)

	if err := writeHead(w, i.root, i.pages); err != nil {
		return nil, err
	}
	if _, _, err := i.writeNodes(ctx, w); err != nil {
		return nil, err
	}
	return hash.Sum(nil), nil
}

func (i *Image) writeNodes(ctx context.Context, w io.Writer) (root, pages uint64, err error) {
	p := &pageWriter{w: w, next: firstNode}

	var all []element
	for _, bucket := range buckets {
		id, err := i.writeBucket(ctx, p, bucket)
		if err != nil {
			return 0, 0, err
		}

		value := make([]byte, bucketBytes)
		little.PutUint64(value, id)
		all = append(all, element{key: []byte(bucket), value: value, flags: bucketElement})
	}

	root, err = p.writeNode(leafPage, all)
	return root, p.next, err
}

func (i *Image) writeBucket(ctx context.Context, p *pageWriter, bucket string) (root uint64, _ error) {
	tree, prefix := treeWriter{pages: p}, bucketPrefix(bucket)
	for row, err := range sortedRows(ctx, i.rows, prefix) {
		if err == nil {
			err = tree.add(row.Key[len(prefix):], row.Value)
		}
		if err != nil {
			return 0, err
		}
	}
	return tree.finish()
}
