package etcdapi

import (
	"cmp"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/pkg/v3/adt"
)

// keyRange has the keys from start up to, but without, end. An empty end is no bound.
type keyRange struct{ start, end string }

func watchedKeys(r *pb.WatchCreateRequest) keyRange {
	start := cmp.Or(string(r.Key), "\x00")
	switch end := string(r.RangeEnd); end {
	case "":
		return keyRange{start, start + "\x00"}
	case "\x00":
		return keyRange{start, ""}
	default:
		return keyRange{start, end}
	}
}

func (k keyRange) size() int { return len(k.start) + len(k.end) }

func (k keyRange) interval() adt.Interval { return adt.NewStringAffineInterval(k.start, k.end) }

// watchIndex finds the watches of a key. Watches of the same range share a node of the tree.
type watchIndex struct {
	byRange map[keyRange]map[*watch]bool
	tree    adt.IntervalTree // the keys of byRange
}

func newWatchIndex() watchIndex {
	return watchIndex{byRange: map[keyRange]map[*watch]bool{}, tree: adt.NewIntervalTree()}
}

func (x watchIndex) add(w *watch) {
	if x.byRange[w.keys] == nil {
		x.byRange[w.keys] = map[*watch]bool{}
		x.tree.Insert(w.keys.interval(), w.keys)
	}
	x.byRange[w.keys][w] = true
}

func (x watchIndex) remove(w *watch) {
	watches, ok := x.byRange[w.keys]
	delete(watches, w)
	if ok && len(watches) == 0 {
		delete(x.byRange, w.keys)
		x.tree.Delete(w.keys.interval())
	}
}

// affected returns the watches in whose ranges the batch has an event. It searches the batch for
// each range, or the tree for each event, whichever are fewer.
func (x watchIndex) affected(b *eventBatch) (watches []*watch) {
	if len(x.byRange) <= len(b.events) {
		for keys, group := range x.byRange {
			if len(b.within(keys)) > 0 {
				watches = slices.AppendSeq(watches, maps.Keys(group))
			}
		}
		return watches
	}

	seen := map[*adt.IntervalValue]bool{}
	for _, e := range b.events {
		x.tree.Visit(adt.NewStringAffinePoint(string(e.Kv.Key)), func(node *adt.IntervalValue) bool {
			if !seen[node] {
				seen[node] = true
				watches = slices.AppendSeq(watches, maps.Keys(x.byRange[node.Val.(keyRange)]))
			}
			return true
		})
	}
	return watches
}
