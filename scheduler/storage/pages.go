package storage

import (
	"bytes"
	"encoding/binary"
	"hash/fnv"
	"io"

	"github.com/pkg/errors"
)

// etcd stores its rows in bbolt, which trusts its file: damage causes a panic, often on another
// goroutine, or a memory fault if a page is missing. ReadPages detects damage first.
//
// The file is a sequence of pages, in the machine's byte order. Each begins with a header:
// its number (8 bytes), its kind (2), its number of elements (2), and its number of
// overflow pages (4). Pages 0 and 1 are meta pages, written alternately.
const (
	pageHeader    = 16
	elementHeader = 16
	bucketHeader  = 16
	metaBytes     = 64
	metaMagic     = 0xED0CDAED
	metaVersion   = 2

	branchPage = 1
	leafPage   = 2
	bucketFlag = 1
)

var order = binary.NativeEndian

// ReadPages reads every reachable page of a bbolt file and passes each row to visit, which
// must not retain it. It returns an error at the first damage.
func ReadPages(file io.ReaderAt, size int64, visit func(bucket string, key, value []byte) error) error {
	m, err := newestMeta(file, size)
	if err != nil {
		return err
	}
	r := &pageReader{file: file, size: size, meta: m, seen: make(map[uint64]bool), visit: visit}
	return r.tree(m.root, "", nil, nil)
}

// meta is the content of a meta page.
type meta struct {
	pageBytes int64
	root      uint64 // page of the bucket that holds the buckets
	pages     uint64 // every page number is below this
	txn       uint64
}

// newestMeta returns the valid meta page with the latest transaction. The offset of the
// second one is the page size, a power of two.
func newestMeta(file io.ReaderAt, size int64) (newest meta, err error) {
	raw := make([]byte, pageHeader+metaBytes)
	for at := int64(0); at < size && at <= 16<<20; at = max(1<<10, 2*at) {
		if _, err := file.ReadAt(raw, at); err != nil && !errors.Is(err, io.EOF) {
			return meta{}, err
		}
		m, ok := parseMeta(raw[pageHeader:])
		if ok && (at == 0 || at == m.pageBytes) && m.txn >= newest.txn {
			newest = m
		}
	}
	if newest.pageBytes == 0 {
		return meta{}, errors.New("neither of its first two pages is valid")
	}
	return newest, nil
}

func parseMeta(raw []byte) (meta, bool) {
	sum := fnv.New64a()
	_, _ = sum.Write(raw[:metaBytes-8]) // writing to a hash never fails
	ok := order.Uint32(raw) == metaMagic && order.Uint32(raw[4:]) == metaVersion && order.Uint64(raw[metaBytes-8:]) == sum.Sum64()
	return meta{
		pageBytes: int64(order.Uint32(raw[8:])), root: order.Uint64(raw[16:]), pages: order.Uint64(raw[40:]), txn: order.Uint64(raw[48:]),
	}, ok
}

type pageReader struct {
	file  io.ReaderAt
	size  int64
	meta  meta
	seen  map[uint64]bool
	visit func(bucket string, key, value []byte) error
}

// page returns a page with its overflow pages. Each page may be referenced only once.
func (r *pageReader) page(id uint64) ([]byte, error) {
	var header [pageHeader]byte
	if id < 2 || id >= r.meta.pages {
		return nil, errors.Errorf("page %d: there is no such page", id)
	}
	at := int64(id) * r.meta.pageBytes
	if at+r.meta.pageBytes > r.size {
		return nil, errors.Errorf("page %d: the file ends before it", id)
	}
	if _, err := r.file.ReadAt(header[:], at); err != nil {
		return nil, errors.Wrapf(err, "page %d", id)
	}
	further := uint64(order.Uint32(header[12:]))
	if is := order.Uint64(header[:]); is != id {
		return nil, errors.Errorf("page %d: its header has the page number %d", id, is)
	}
	if id+further >= r.meta.pages {
		return nil, errors.Errorf("page %d: it extends over %d further pages, beyond the end", id, further)
	}
	for i := id; i <= id+further; i++ {
		if r.seen[i] {
			return nil, errors.Errorf("page %d: it is used twice", i)
		}
		r.seen[i] = true
	}
	page := make([]byte, int64(further+1)*r.meta.pageBytes)
	if at+int64(len(page)) > r.size {
		return nil, errors.Errorf("page %d: the file ends within it", id)
	}
	_, err := r.file.ReadAt(page, at)
	return page, errors.Wrapf(err, "page %d", id)
}

// tree reads the subtree at page id. Its keys must be in [low, high); nil means no bound.
func (r *pageReader) tree(id uint64, bucket string, low, high []byte) error {
	page, err := r.page(id)
	if err != nil {
		return err
	}
	return errors.Wrapf(r.elements(page, bucket, low, high), "page %d", id)
}

func (r *pageReader) elements(page []byte, bucket string, low, high []byte) error {
	kind, count := order.Uint16(page[8:]), int(order.Uint16(page[10:]))
	if kind != branchPage && kind != leafPage {
		return errors.Errorf("its kind is %d", kind)
	}
	if kind == branchPage && count == 0 {
		return errors.New("the branch has no children")
	}
	all := make([]element, count)
	for i := range all {
		var ok bool
		if all[i], ok = parseElement(page, kind, pageHeader+i*elementHeader); !ok {
			return errors.Errorf("element %d lies outside of it", i)
		}
		key := all[i].key
		if c := bytes.Compare(key, low); c < 0 || c == 0 && i > 0 || high != nil && bytes.Compare(key, high) >= 0 {
			return errors.Errorf("element %d is out of order", i)
		}
		low = key
	}
	for i, e := range all {
		var err error
		switch {
		case kind == branchPage:
			end := high
			if i+1 < count {
				end = all[i+1].key
			}
			err = r.tree(e.child, bucket, e.key, end)
		case e.bucket:
			err = r.bucket(string(e.key), e.value)
		default:
			err = r.visit(bucket, e.key, e.value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// bucket reads a bucket, which has a tree of its own, or a single page in its value if it is
// small.
func (r *pageReader) bucket(name string, value []byte) error {
	if len(value) < bucketHeader {
		return errors.Errorf("bucket %q is cut off", name)
	}
	if root := order.Uint64(value); root != 0 {
		return r.tree(root, name, nil, nil)
	}
	inline := value[bucketHeader:]
	if len(inline) < pageHeader || order.Uint16(inline[8:]) != leafPage {
		return errors.Errorf("bucket %q is cut off", name)
	}
	return r.elements(inline, name, nil, nil)
}

// element is a child of a branch, or a row or bucket of a leaf.
type element struct {
	key, value []byte
	child      uint64
	bucket     bool
}

// parseElement reads the element whose header is at an offset; ok reports whether it lies
// within the page. Positions count from the header.
func parseElement(page []byte, kind uint16, at int) (e element, ok bool) {
	if at+elementHeader > len(page) {
		return e, false
	}
	head := page[at:]
	if kind == branchPage {
		e.key, ok = cut(head, order.Uint32(head), order.Uint32(head[4:]))
		e.child = order.Uint64(head[8:])
		return e, ok
	}
	from, keyBytes, valueBytes := order.Uint32(head[4:]), order.Uint32(head[8:]), order.Uint32(head[12:])
	both, ok := cut(head, from, keyBytes+valueBytes)
	if !ok || keyBytes+valueBytes < keyBytes {
		return e, false
	}
	e.key, e.value, e.bucket = both[:keyBytes], both[keyBytes:], order.Uint32(head)&bucketFlag != 0
	return e, true
}

func cut(from []byte, at, n uint32) ([]byte, bool) {
	end := uint64(at) + uint64(n)
	if end > uint64(len(from)) {
		return nil, false
	}
	return from[at:end], true
}
