package etcdsnapshot

import (
	"io"
	"slices"
)

const (
	pageSize = 4096

	// A leaf is complete once it has leafBytes. With a single page for each, values of a few KiB
	// would waste up to half of the file.
	leafBytes = 32 << 10

	// branchElements is the number that fits a page with the longest keys, which have 18 bytes.
	branchElements = 100

	// firstNode follows the meta pages and an empty list of free pages.
	firstNode = metaPages + 1
)

// pageWriter writes nodes one after the other.
type pageWriter struct {
	w      io.Writer
	next   uint64 // the id of the next page
	buffer []byte
}

// writeHead writes the pages before firstNode.
func writeHead(w io.Writer, root, pages uint64) error {
	head := make([]byte, firstNode*pageSize)
	for id := range uint64(metaPages) {
		m := meta{
			Magic: boltMagic, Version: boltVersion, PageSize: pageSize,
			Root: root, Freelist: metaPages, Pages: pages, Transaction: id,
		}
		m.Checksum = m.sum()
		copy(head[id*pageSize:], m.appendTo(pageHeader{ID: id, Kind: metaPage}.appendTo(nil)))
	}
	copy(head[metaPages*pageSize:], pageHeader{ID: metaPages, Kind: freelistPage}.appendTo(nil))

	_, err := w.Write(head)
	return err
}

// writeNode returns the id of the node's first page.
func (p *pageWriter) writeNode(kind uint16, elements []element) (id uint64, _ error) {
	size := headerBytes
	for _, e := range elements {
		size += e.size()
	}
	pages := (size + pageSize - 1) / pageSize

	header := pageHeader{ID: p.next, Kind: kind, Count: uint16(len(elements)), Overflow: uint32(pages - 1)}
	b := header.appendTo(p.buffer[:0])

	data := headerBytes + elementBytes*len(elements)
	for _, e := range elements {
		distance := uint32(data - len(b)) // from the element to its key
		if kind == leafPage {
			b = little.AppendUint32(little.AppendUint32(b, e.flags), distance)
			b = little.AppendUint32(little.AppendUint32(b, uint32(len(e.key))), uint32(len(e.value)))
		} else {
			b = little.AppendUint32(little.AppendUint32(b, distance), uint32(len(e.key)))
			b = little.AppendUint64(b, e.child)
		}
		data += len(e.key) + len(e.value)
	}

	for _, e := range elements {
		b = append(append(b, e.key...), e.value...)
	}
	p.buffer = append(b, make([]byte, pages*pageSize-size)...)
	p.next += uint64(pages)

	_, err := p.w.Write(p.buffer)
	return header.ID, err
}

// treeWriter builds the tree of one bucket from ascending keys. It writes each node before its parent.
type treeWriter struct {
	pages *pageWriter

	leaf     []element
	leafSize int
	branches [][]element // the nodes that have no parent yet, by their height
}

// add keeps the key and the value until their leaf is written.
func (t *treeWriter) add(key, value []byte) error {
	e := element{key: key, value: value}
	t.leaf, t.leafSize = append(t.leaf, e), t.leafSize+e.size()
	if t.leafSize < leafBytes {
		return nil
	}
	return t.flushLeaf()
}

func (t *treeWriter) flushLeaf() error {
	leaf := t.leaf
	t.leaf, t.leafSize = nil, 0
	return t.write(0, leafPage, leaf)
}

// write writes a node at a height, and adds it to its future parent.
func (t *treeWriter) write(height int, kind uint16, elements []element) error {
	id, err := t.pages.writeNode(kind, elements)
	if err != nil {
		return err
	}

	if height == len(t.branches) {
		t.branches = append(t.branches, nil)
	}
	t.branches[height] = append(t.branches[height], element{key: slices.Clone(elements[0].key), child: id})

	// Two nodes stay for the last parent. bbolt panics when it deletes keys below a branch that has
	// only one child.
	siblings := t.branches[height]
	if len(siblings) < branchElements+2 {
		return nil
	}
	t.branches[height] = slices.Clone(siblings[branchElements:])
	return t.write(height+1, branchPage, siblings[:branchElements])
}

// finish writes the remaining nodes.
func (t *treeWriter) finish() (root uint64, _ error) {
	if len(t.branches) == 0 {
		return t.pages.writeNode(leafPage, t.leaf)
	}
	if len(t.leaf) > 0 {
		if err := t.flushLeaf(); err != nil {
			return 0, err
		}
	}

	for height := 0; ; height++ {
		siblings := t.branches[height]
		if len(siblings) == 1 {
			return siblings[0].child, nil
		}
		if err := t.write(height+1, branchPage, siblings); err != nil {
			return 0, err
		}
	}
}
