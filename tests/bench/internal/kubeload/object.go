package kubeload

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// A resource is a kind of object that the load changes.
type resource int

const (
	pods resource = iota
	leases
	nodes
	events
	busyResources

	quietResources = 70 - int(busyResources)
)

var (
	prefixes = [busyResources]string{"/registry/pods/", "/registry/leases/", "/registry/minions/", "/registry/events/"}
	sizes    = [busyResources]int{10_000, 900, 15_000, 1000}
)

func quietPrefix(i int) string { return fmt.Sprintf("/registry/quiet-%d/", i) }

// An object belongs to one goroutine at a time, so its updates never conflict.
type object struct {
	resource resource
	id       uint32
	version  uint32 // 0 while it does not exist
	revision int64
}

// key spreads the objects over 100 namespaces, in an order that has nothing to do with their age.
func (o *object) key() string {
	return fmt.Sprintf("%steam-%02d/app-%016x", prefixes[o.resource], o.id%100, scatter(o.id, 0))
}

// scatter maps different arguments to different numbers that look random.
func scatter(id, version uint32) uint64 {
	n := (uint64(id)<<32 | uint64(version)) * 0x9e3779b97f4a7c15
	return (n ^ n>>29) * 0xbf58476d1ce4e5b9
}

// A stamp begins each value, and determines the rest of that value.
type stamp struct {
	id, version uint32
	due         time.Time
}

const stampBytes = 16

// value returns a version of an object.
func (r resource) value(s stamp) []byte {
	head := binary.BigEndian.AppendUint32(nil, s.id)
	head = binary.BigEndian.AppendUint32(head, s.version)
	head = binary.BigEndian.AppendUint64(head, uint64(s.due.UnixNano()))
	parts := r.parts(s)
	return slices.Concat(head, parts[0], parts[1], parts[2], parts[3])
}

// parts returns what follows the stamp. The second and the last part change with each version, as the
// managed fields and the status of a real object do.
func (r resource) parts(s stamp) [4][]byte {
	size := sizes[r] - stampBytes
	fixed, changing := excerpt(scatter(s.id, 0), size-size/5), excerpt(scatter(s.id, s.version), size/5)
	return [4][]byte{fixed[:size/2], changing[:size/20], fixed[size/2:], changing[size/20:]}
}

// check returns the stamp of a value, or an error if the load has never written the value to that key.
func (r resource) check(key, value []byte) (s stamp, _ error) {
	if len(value) != sizes[r] {
		return s, fmt.Errorf("%s has a value of %d bytes instead of %d", key, len(value), sizes[r])
	}
	s = stamp{
		id: binary.BigEndian.Uint32(value), version: binary.BigEndian.Uint32(value[4:]),
		due: time.Unix(0, int64(binary.BigEndian.Uint64(value[8:]))),
	}
	rest, intact := value[stampBytes:], string(key) == (&object{resource: r, id: s.id}).key()
	for _, part := range r.parts(s) {
		intact, rest = intact && bytes.HasPrefix(rest, part), rest[len(part):]
	}
	if !intact {
		return s, fmt.Errorf("%s has a value that was never written", key)
	}
	return s, nil
}

func excerpt(seed uint64, size int) []byte {
	all := text()
	return all[seed>>16%uint64(len(all)-size):][:size]
}

// text is made once, because making a value would take the load more CPU than sending it. S2 compresses
// 10 KB of it to 0.35, as it does a stored pod of that size with three containers.
var text = sync.OnceValue(func() (all []byte) {
	const size, phrases, letters = 32 << 20, 28, "abcdefghijklmnopqrstuvwxyz"
	r := rand.New(rand.NewPCG(1, 2))
	word := func() []byte {
		w := make([]byte, 4+r.IntN(8))
		for i := range w {
			w[i] = letters[r.IntN(len(letters))]
		}
		return w
	}
	var known [phrases][]byte
	for i := range known {
		known[i] = fmt.Appendf(nil, `"f:%s":{".":{},"f:%s":{},"k:{\"name\":\"%s\"}":{"f:%s":`, word(), word(), word(), word())
	}
	for len(all) < size {
		all = fmt.Appendf(append(all, known[r.IntN(phrases)]...), `"%014x"}},`, r.Uint64()>>8)
	}
	return all
})
