package disk

import (
	"maps"
	"math/rand/v2"
	"slices"
)

// node is a file or a directory, in both images.
type node struct {
	dir bool // never changes, so it may be read without the disk's lock

	// Of a file. data is what a process sees, durable what a power cut leaves at
	// least; dirty are the pages in which they may differ and which the next sync
	// writes.
	data, durable []byte
	dirty         map[int64]struct{}
	sizeDirty     bool

	// Of a directory, nil otherwise.
	names, durableNames map[string]*node
}

func newFile() *node { return &node{dirty: map[int64]struct{}{}} }

func newDir() *node {
	return &node{dir: true, names: map[string]*node{}, durableNames: map[string]*node{}}
}

func (n *node) isDir() bool { return n.dir }

// write puts b at an offset, in what a process sees.
func (n *node) write(b []byte, at int64) {
	if end := at + int64(len(b)); end > int64(len(n.data)) {
		n.data = resize(n.data, end)
		n.sizeDirty = true
	}
	copy(n.data[at:], b)
	for page := at / pageBytes; page*pageBytes < at+int64(len(b)); page++ {
		n.dirty[page] = struct{}{}
	}
}

// sync makes everything durable that still counts as dirty.
func (n *node) sync() {
	for page := range n.dirty { // the order does not matter
		n.writeBack(page)
	}
	if n.sizeDirty {
		n.durable = resize(n.durable, int64(len(n.data)))
		n.sizeDirty = false
	}
}

// forget marks all pages clean without having written them: what is left of a
// failed sync.
func (n *node) forget() {
	clear(n.dirty)
	n.sizeDirty = false
}

// writeBack makes one page durable. The file becomes as long as that needs.
func (n *node) writeBack(page int64) {
	n.copyDurable(page*pageBytes, min((page+1)*pageBytes, int64(len(n.data))))
	delete(n.dirty, page)
}

func (n *node) copyDurable(from, to int64) {
	if from >= to {
		return
	}
	if to > int64(len(n.durable)) {
		n.durable = resize(n.durable, to)
	}
	copy(n.durable[from:to], n.data[from:to])
}

func (n *node) dirtyPages() []int64 { return slices.Sorted(maps.Keys(n.dirty)) }

// lose decides about everything that is not durable, as keep and the chances say,
// and leaves both images the same.
func (n *node) lose(r *rand.Rand, keep mood) {
	size := int64(len(n.durable))
	if n.sizeDirty && keep.page(r) {
		size = max(size, int64(len(n.data)))
	}
	for _, page := range n.dirtyPages() {
		switch {
		case keep.tears(r):
			for at := page * pageBytes; at < min((page+1)*pageBytes, int64(len(n.data))); at += sectorBytes {
				if r.IntN(2) == 0 {
					n.copyDurable(at, min(at+sectorBytes, int64(len(n.data))))
				}
			}
		case keep.page(r):
			n.writeBack(page)
		}
	}
	n.durable = resize(n.durable, size)
	n.data = slices.Clone(n.durable)
	n.forget()
}

// resize cuts b or fills it with zeros.
func resize(b []byte, size int64) []byte {
	if size <= int64(len(b)) {
		return b[:size:size]
	}
	return append(b, make([]byte, size-int64(len(b)))...)
}

// dirChange is one change of names, which happens as a whole.
type dirChange struct{ edits []edit }

// edit gives a name in a directory to a node, or to nobody.
type edit struct {
	dir  *node
	name string
	node *node // nil removes
}

func (c dirChange) touches(dirs map[*node]bool) bool {
	return slices.ContainsFunc(c.edits, func(e edit) bool { return dirs[e.dir] })
}

func (c dirChange) makeDurable() {
	for _, e := range c.edits {
		set(e.dir.durableNames, e.name, e.node)
	}
}

func set(names map[string]*node, name string, n *node) {
	if n == nil {
		delete(names, name)
		return
	}
	names[name] = n
}
