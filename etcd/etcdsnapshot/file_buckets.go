package etcdsnapshot

import (
	"bytes"
	"cmp"
	"context"
	"hash/crc32"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	etcdlease "go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"google.golang.org/protobuf/proto"
)

// location says where a file has the last row of a key.
type location struct {
	offset         int64
	size, checksum uint32
	lease          int64
}

func (l location) encode() []byte {
	b := little.AppendUint64(make([]byte, 0, 24), uint64(l.offset))
	b = little.AppendUint32(little.AppendUint32(b, l.size), l.checksum)
	return little.AppendUint64(b, uint64(l.lease))
}

func decodeLocation(b []byte) location {
	return location{int64(little.Uint64(b)), little.Uint32(b[8:]), little.Uint32(b[12:]), int64(little.Uint64(b[16:]))}
}

// readBuckets also walks the buckets that an import does not need, because damage there would cast
// doubt on the others.
func (f *File) readBuckets(ctx context.Context, pages *pageReader) error {
	missing := []string{keyBucket, leaseBucket, metaBucket}
	err := pages.walk(ctx, pages.meta.Root, func(bucket element) error {
		name := string(bucket.key)
		missing = slices.DeleteFunc(missing, func(m string) bool { return m == name })
		return pages.walkBucket(ctx, bucket, func(row element) error { return f.addRow(ctx, name, row) })
	})
	if err != nil {
		return err
	}
	if len(missing) > 0 {
		return foreign("it is a database of bbolt without the bucket %q", missing[0])
	}

	f.index, err = f.sorter.Finish(ctx)
	return err
}

func (f *File) addRow(ctx context.Context, bucket string, row element) error {
	switch {
	case bucket == keyBucket:
		return f.addChange(ctx, row)
	case bucket == leaseBucket:
		return f.addLease(row)
	case bucket == userBucket:
		f.Users++
	case bucket == metaBucket && slices.Contains(compactionMarks, string(row.key)):
		// A compaction removes the rows of deletions, which may have been the last ones.
		compacted, valid := decodeRevision(row.value)
		if !valid {
			return damaged("the compacted revision at byte %d is invalid", row.offset)
		}
		f.Revision = max(f.Revision, compacted)
	}
	return nil
}

// addChange takes the rows in the order of their revisions, so the last of each key remains.
func (f *File) addChange(ctx context.Context, row element) error {
	name, deletes := row.key, len(row.key) == revisionBytes+1 && row.key[revisionBytes] == deletionMark
	if deletes {
		name = name[:revisionBytes]
	}
	revision, valid := decodeRevision(name)
	if !valid || row.flags != 0 {
		return damaged("the entry at byte %d has no valid revision", row.offset)
	}
	f.Revision = max(f.Revision, revision)

	// Such a row only raises the revision. A Builder writes one, and so does etcdutl's --bump-revision.
	if len(row.value) == 0 {
		return nil
	}

	kv := new(mvccpb.KeyValue)
	switch {
	case !decodeFully(row.value, kv) || len(kv.Key) == 0:
		return damaged("the key of revision %d cannot be decoded", revision)
	case deletes:
		return f.sorter.Delete(ctx, kv.Key)
	case kv.ModRevision != revision || kv.CreateRevision < 1 || kv.CreateRevision > revision || kv.Version < 1:
		return damaged("the key of revision %d has revisions or a version that do not fit it", revision)
	}

	at := location{row.offset, uint32(len(row.value)), crc32.ChecksumIEEE(row.value), kv.Lease}
	return f.sorter.Put(ctx, kv.Key, at.encode(), 0)
}

func (f *File) addLease(row element) error {
	l := new(leasepb.Lease)
	if !decodeFully(row.value, l) || l.ID == 0 || !bytes.Equal(row.key, encodeLeaseID(l.ID)) ||
		l.TTL < 1 || l.TTL > etcdlease.MaxLeaseTTL || l.RemainingTTL < 0 {
		return damaged("the lease at byte %d is invalid", row.offset)
	}

	f.Leases[l.ID] = Lease{Granted: l.TTL, Remaining: min(cmp.Or(l.RemainingTTL, l.TTL), l.TTL)}
	return nil
}

// decodeFully rejects unknown fields, as which a damaged one would otherwise vanish.
func decodeFully(b []byte, m proto.Message) bool {
	return proto.Unmarshal(b, m) == nil && len(m.ProtoReflect().GetUnknown()) == 0
}

// surveyKeys measures the keys, and checks their leases. A missing lease counts as damage, unless the
// checksum shows that etcd had lost it: etcd removes a lease and its keys in one transaction.
func (f *File) surveyKeys(ctx context.Context) error {
	for row, err := range sortedRows(ctx, f.index, nil) {
		if err != nil {
			return err
		}

		at := decodeLocation(row.Value)
		f.LongestKey, f.LargestRow = max(f.LongestKey, len(row.Key)), max(f.LargestRow, int(at.size))
		switch _, found := f.Leases[at.lease]; {
		case found || at.lease == 0:
		case f.Verified:
			f.LostLeases++
		default:
			return damaged("the key at byte %d has lease %x, which is missing", at.offset, uint64(at.lease))
		}
	}
	return nil
}
