package shop

import "fmt"

// A table is the keys with one prefix, numbered from 0.
type table struct {
	prefix  string
	keys    int
	regions int
	format  string // of a value, with one number
}

var (
	carts    = table{"cart/", 600, 6, `{"items": %d, "currency": "EUR"}`}
	items    = table{"item/", 800, 8, `{"name": "rope", "unit": "metre", "in_stock": %d}`}
	orders   = table{"order/", 3000, 10, `{"state": "paid", "ship_to": "Harbour Street 1", "total": %d}`}
	sessions = table{"session/", 400, 4, `{"pages_seen": %d}`}
	users    = table{"user/", 800, 8, `{"language": "en", "points": %d}`}

	tables = []table{carts, items, orders, sessions, users}
)

// key returns key i. After the last key the numbers begin again.
func (t table) key(i int) []byte { return fmt.Appendf(nil, "%s%04d", t.prefix, i%t.keys) }

func (t table) value(n int) []byte { return fmt.Appendf(nil, t.format, n%100) }

// RegionStarts returns the keys at which the shop's regions begin, in order. The first region has
// none: it begins with the key space.
func RegionStarts() (starts [][]byte) {
	for _, t := range tables {
		starts = append(starts, []byte(t.prefix))
		for i := 1; i < t.regions; i++ {
			starts = append(starts, t.key(i*t.keys/t.regions))
		}
	}
	return starts[1:]
}
