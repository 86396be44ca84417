package disk

import (
	"maps"
	"math/rand/v2"
	"os"
	"slices"
)

// Crash cuts the power and boots: what was not durable is kept, lost or torn as
// the seed says. All handles and locks end. CutAt ends too.
func (d *Disk) Crash(seed uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := rand.New(rand.NewPCG(seed, 1))
	d.loseNames(r, mood(r.IntN(moods)))
	data := mood(r.IntN(moods))
	d.walk(d.root, durable, map[*node]bool{}, func(n *node) {
		if n.isDir() {
			n.names = maps.Clone(n.durableNames)
			return
		}
		n.lose(r, data)
	})
	d.endProcess()
}

// Kill ends the process that uses the disk. What it wrote stays in the page
// cache: visible, and no more durable than before.
func (d *Disk) Kill() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.endProcess()
}

func (d *Disk) endProcess() {
	d.boot++
	d.dark, d.cutAt = false, 0
	clear(d.locks)
}

// mood of a crash about what is not durable.
type mood int

const (
	losesAll mood = iota
	keepsAll
	anyOf
	anyOfTorn
	moods = 4
)

// page reports whether a page or a change of names is kept.
func (m mood) page(r *rand.Rand) bool {
	switch m {
	case losesAll:
		return false
	case keepsAll:
		return true
	}
	return r.IntN(2) == 0
}

// tears reports whether a page is kept in parts.
func (m mood) tears(r *rand.Rand) bool { return m == anyOfTorn && r.IntN(2) == 0 }

// loseNames keeps some of the pending changes of names: all those up to one, as a
// journal does, or any of them.
func (d *Disk) loseNames(r *rand.Rand, keep mood) {
	pending := d.pending
	d.pending = nil
	if keep == anyOf {
		pending, keep = pending[:r.IntN(len(pending)+1)], keepsAll
	}
	for _, c := range pending {
		if keep.page(r) {
			c.makeDurable()
		}
	}
}

// image is one of the two sets of names.
type image func(*node) map[string]*node

func visible(n *node) map[string]*node { return n.names }
func durable(n *node) map[string]*node { return n.durableNames }

// walk visits every node that is reachable in an image, once, in the order of
// names.
func (d *Disk) walk(n *node, in image, seen map[*node]bool, visit func(*node)) {
	if seen[n] {
		return
	}
	seen[n] = true
	visit(n)
	names := in(n)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		d.walk(names[name], in, seen, visit)
	}
}

// Clone is a disk of its own with the same content, durable and not, as a new
// process would find it. Handles stay with the original; Inject is not taken over.
func (d *Disk) Clone() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := &cloner{nodes: map[*node]*node{}}
	twin := &Disk{
		Capacity: d.Capacity,
		rand:     rand.New(rand.NewPCG(d.changes, 2)),
		root:     c.clone(d.root),
		locks:    map[string]struct{}{},
		changes:  d.changes,
		counts:   d.counts,
	}
	for _, change := range d.pending {
		var edits []edit
		for _, e := range change.edits {
			edits = append(edits, edit{c.clone(e.dir), e.name, c.clone(e.node)})
		}
		twin.pending = append(twin.pending, dirChange{edits})
	}
	return twin
}

type cloner struct{ nodes map[*node]*node }

func (c *cloner) clone(n *node) *node {
	if n == nil {
		return nil
	}
	if twin, ok := c.nodes[n]; ok {
		return twin
	}
	twin := &node{
		dir:       n.dir,
		data:      slices.Clone(n.data),
		durable:   slices.Clone(n.durable),
		dirty:     maps.Clone(n.dirty),
		sizeDirty: n.sizeDirty,
	}
	c.nodes[n] = twin
	if n.isDir() {
		twin.names, twin.durableNames = c.names(n.names), c.names(n.durableNames)
	}
	return twin
}

func (c *cloner) names(of map[string]*node) map[string]*node {
	twins := make(map[string]*node, len(of))
	for name, n := range of {
		twins[name] = c.clone(n)
	}
	return twins
}

// Flip flips one bit of a file, in what is durable and in what is seen.
func (d *Disk) Flip(name string, at int64, bit uint) error {
	return d.damage(name, at, 1, func(b []byte) { b[0] ^= 1 << (bit % 8) })
}

// Zero overwrites a part of a file with zeros, in both images.
func (d *Disk) Zero(name string, at, bytes int64) error {
	return d.damage(name, at, bytes, func(b []byte) { clear(b) })
}

func (d *Disk) damage(name string, at, bytes int64, do func([]byte)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.find(name)
	if n == nil || n.isDir() {
		return pathError("damage", name, os.ErrNotExist)
	}
	for _, image := range [][]byte{n.data, n.durable} {
		if at+bytes <= int64(len(image)) {
			do(image[at : at+bytes])
		}
	}
	return nil
}
