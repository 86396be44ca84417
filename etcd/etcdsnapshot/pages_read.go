package etcdsnapshot

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"math/bits"
)

const (
	minPageSize = 512
	maxPageSize = 1 << 20

	// maxNodeBytes limits the memory for a leaf. bbolt leaves up to four values in one, however large.
	maxNodeBytes = 256 << 20

	// A branch has short keys, and at least two children.
	maxBranchBytes = maxPageSize
	maxDepth       = 64
)

// pageReader reads the trees of a file that it does not trust. It reads each page at most once, so
// its time is linear in the size of the file.
type pageReader struct {
	file io.ReaderAt
	meta meta
	seen []uint64 // has a bit for each page
}

// readMeta returns the later of the two meta pages. bbolt would settle for the earlier one if the
// later is damaged, and so lose the last writes without a word.
func readMeta(file io.ReaderAt) (meta, error) {
	first, err := readMetaAt(file, 0)
	if err != nil {
		return meta{}, err
	}
	second, err := readMetaAt(file, int64(first.PageSize))

	switch {
	case err != nil:
		return meta{}, err
	case second.PageSize != first.PageSize:
		return meta{}, damaged("its meta pages have different page sizes")
	case second.Transaction > first.Transaction:
		return second, nil
	}
	return first, nil
}

func readMetaAt(file io.ReaderAt, offset int64) (m meta, _ error) {
	var page [headerBytes + metaBytes]byte
	if err := readAt(file, page[:], offset); err != nil {
		return m, err
	}
	if _, err := binary.Decode(page[headerBytes:], little, &m); err != nil {
		return m, err
	}

	switch {
	case m.Magic != boltMagic || m.Checksum != m.sum():
		return m, damaged("the meta page at byte %d has a wrong checksum", offset)
	case m.Version != boltVersion:
		return m, foreign("it has version %d of bbolt's format, and only version %d is known", m.Version, boltVersion)
	case m.PageSize < minPageSize || m.PageSize > maxPageSize || bits.OnesCount32(m.PageSize) != 1:
		return m, damaged("its page size is %d", m.PageSize)
	}
	return m, nil
}

func readAt(file io.ReaderAt, b []byte, offset int64) error {
	switch n, err := file.ReadAt(b, offset); {
	case n == len(b):
		return nil
	case err == io.EOF:
		return damaged("it is cut off before byte %d", offset+int64(len(b)))
	default:
		return err
	}
}

// walkBucket visits the elements of the bucket that is the value of e.
func (r *pageReader) walkBucket(ctx context.Context, e element, visit func(element) error) error {
	if e.flags != bucketElement || len(e.value) < bucketBytes {
		return damaged("the entry at byte %d is not a bucket", e.offset)
	}
	if root := little.Uint64(e.value); root != 0 {
		return r.walk(ctx, root, visit)
	}

	// A small bucket has its only leaf in the value.
	node := e.value[bucketBytes:]
	if len(node) < headerBytes || decodeHeader(node).Kind != leafPage {
		return damaged("the bucket at byte %d has no leaf", e.offset)
	}
	elements, used, err := decodeNode(node, e.offset+bucketBytes)
	if err != nil {
		return err
	}
	if used != len(node) {
		return damaged("the bucket at byte %d is longer than its entries", e.offset)
	}
	return (&treeWalk{pageReader: r, visit: visit}).visitLeaf(elements)
}

// walk visits the elements of a tree's leaves in order.
func (r *pageReader) walk(ctx context.Context, root uint64, visit func(element) error) error {
	return (&treeWalk{pageReader: r, visit: visit}).descend(ctx, root, 0)
}

type treeWalk struct {
	*pageReader
	visit   func(element) error
	lastKey []byte
}

func (w *treeWalk) descend(ctx context.Context, id uint64, depth int) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if depth > maxDepth {
		return damaged("page %d lies below more than %d others", id, maxDepth)
	}

	kind, elements, err := w.readNode(id)
	switch {
	case err != nil:
		return err
	case len(elements) == 0 && (depth > 0 || kind == branchPage):
		return damaged("page %d is empty", id)
	case kind == leafPage:
		return w.visitLeaf(elements)
	}

	for _, e := range elements {
		if err := w.descend(ctx, e.child, depth+1); err != nil {
			return err
		}
	}
	return nil
}

func (w *treeWalk) visitLeaf(elements []element) error {
	for _, e := range elements {
		if bytes.Compare(e.key, w.lastKey) <= 0 {
			return damaged("the entry at byte %d is out of order", e.offset)
		}
		w.lastKey = e.key

		if err := w.visit(e); err != nil {
			return err
		}
	}
	return nil
}

func (r *pageReader) readNode(id uint64) (kind uint16, _ []element, _ error) {
	if id < metaPages || id >= r.meta.Pages {
		return 0, nil, damaged("it refers to page %d, but has %d pages", id, r.meta.Pages)
	}
	pageBytes := int64(r.meta.PageSize)
	offset := int64(id) * pageBytes

	node := make([]byte, pageBytes)
	if err := readAt(r.file, node, offset); err != nil {
		return 0, nil, err
	}
	header := decodeHeader(node)
	if err := r.claim(id, header); err != nil {
		return 0, nil, err
	}

	node = append(node, make([]byte, int64(header.Overflow)*pageBytes)...)
	if err := readAt(r.file, node[pageBytes:], offset+pageBytes); err != nil {
		return 0, nil, err
	}
	elements, _, err := decodeNode(node, offset)
	return header.Kind, elements, err
}

// claim checks the header of a node, and marks its pages as seen.
func (r *pageReader) claim(id uint64, header pageHeader) error {
	pages := uint64(header.Overflow) + 1
	size := pages * uint64(r.meta.PageSize)

	switch {
	case header.ID != id || header.Kind != leafPage && header.Kind != branchPage:
		return damaged("page %d has a wrong header", id)
	case id+pages > r.meta.Pages || size > maxNodeBytes || header.Kind == branchPage && size > maxBranchBytes:
		return damaged("page %d claims to have %d bytes", id, size)
	}

	for page := id; page < id+pages; page++ {
		word, bit := &r.seen[page/64], uint64(1)<<(page%64)
		if *word&bit != 0 {
			return damaged("page %d is used twice", page)
		}
		*word |= bit
	}
	return nil
}

// decodeNode returns elements that share the memory of the node, and how many of its bytes they use.
// offset is that of the node in the file.
func decodeNode(node []byte, offset int64) (_ []element, used int, _ error) {
	header, length := decodeHeader(node), int64(len(node))
	next := headerBytes + elementBytes*int64(header.Count)
	if next > length {
		return nil, 0, damaged("the page at byte %d has more entries than fit into it", offset)
	}

	elements := make([]element, header.Count)
	for i := range elements {
		e, at := &elements[i], headerBytes+elementBytes*int64(i)
		field := func(n int64) int64 { return int64(little.Uint32(node[at+4*n:])) }

		var distance, keyBytes, valueBytes int64
		if header.Kind == leafPage {
			e.flags, distance, keyBytes, valueBytes = uint32(field(0)), field(1), field(2), field(3)
		} else {
			distance, keyBytes, e.child = field(0), field(1), little.Uint64(node[at+8:])
		}

		// bbolt leaves no gaps. So a wrong count or size shows here, instead of hiding entries.
		value, end := next+keyBytes, next+keyBytes+valueBytes
		if at+distance != next || end > length {
			return nil, 0, damaged("entry %d of the page at byte %d is not in its place", i, offset)
		}
		e.key, e.value, e.offset = node[next:value:value], node[value:end:end], offset+value
		next = end
	}
	return elements, int(next), nil
}
