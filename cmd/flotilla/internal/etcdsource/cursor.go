package etcdsource

import (
	"bytes"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/internal/base"
)

// maxCounted is the number of keys above which a cursor narrows its range.
const maxCounted = 1024

// A cursor chooses the range of each page.
//
// etcd counts all keys of a range, however few it returns. If each small page asked for all
// remaining keys, the work would grow with the square of their number. So a range ends with a
// prefix of the last key. That prefix gains a byte while it has many keys, and loses one when all
// its keys are read. For example, "/pods/" is followed by "/pods/a", "/pods/" and "/pods/b".
type cursor struct {
	from, to []byte // the keys that no page has had yet
	prefix   []byte
	done     bool
}

func newCursor(prefix []byte) cursor {
	c := cursor{from: prefix, prefix: prefix}
	if len(c.from) == 0 {
		c.from = []byte{0} // the smallest key
	}
	c.to = c.end()
	return c
}

// end returns the end of the next page's range.
func (c *cursor) end() []byte {
	if end := base.PrefixEnd(c.prefix); end != nil {
		return end
	}
	return []byte{0} // to etcd, this means that there is no end
}

// advance moves the cursor past a page.
func (c *cursor) advance(page *etcdserverpb.RangeResponse) {
	switch {
	case page.More && len(page.Kvs) > 0:
		last := page.Kvs[len(page.Kvs)-1].Key
		c.from = base.NextKey(last)
		if page.Count > maxCounted && len(last) > len(c.prefix) {
			c.prefix = last[:len(c.prefix)+1]
		}
	case bytes.Equal(c.end(), c.to):
		c.done = true
	default:
		c.from = c.end()
		for bytes.Equal(c.end(), c.from) { // "a\xff" and "a" have the same end
			c.prefix = c.prefix[:len(c.prefix)-1]
		}
	}
}
