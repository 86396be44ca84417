package isolation

import (
	"maps"
	"slices"
	"strings"
)

// Lists checks the keys to which transactions append, and ignores all timestamps. It
// returns what it finds wrong, and the number of groups of transactions whose only cycles
// are write skew (G2-item), which snapshot isolation allows unless the reads protect their keys.
//
// A list shows the order of all appends before it, so the longest list that was read gives
// the order of a key's versions. That order gives the dependencies between transactions.
// The check takes time nearly linear in the size of the history.
func Lists(h History) (found []Finding, skews int) {
	h = slices.Clone(h)
	for i := range h {
		if h[i].Latest { // it has no place in the order of transactions
			h[i].Ops = nil
		}
	}

	l := &lists{h: h, keys: map[Bytes]*list{}, effective: make([]bool, len(h))}
	l.index()
	for i := range h {
		l.collectReads(i)
	}
	keys := slices.Sorted(maps.Keys(l.keys))
	for _, key := range keys {
		l.checkOrder(l.keys[key])
	}
	g := newGraph(h)
	for _, key := range keys {
		l.checkLostUpdates(l.keys[key])
		l.addDependencies(g, l.keys[key])
	}
	g.addOrders(l.effective)
	cycles, skews := g.anomalies()
	return append(l.findings, cycles...), skews
}

type lists struct {
	findings
	h         History
	keys      map[Bytes]*list
	effective []bool // by transaction: it committed, or a read returned one of its elements
}

// A list holds all that the history shows of one key.
type list struct {
	key      Bytes
	appended []Bytes // the elements, in the order of the history
	origin   map[Bytes]write
	reads    []listRead
	longest  Bytes // of the lists that were read
}

// A listRead is the list in a transaction's snapshot, without its own appends.
type listRead struct {
	txn      int
	value    Bytes
	protects bool
	later    bool // a locking read of a pessimistic transaction, which is not in its snapshot
}

func elements(list Bytes) (all []Bytes) {
	if list == "" {
		return nil
	}
	for e := range strings.SplitSeq(string(list), ",") {
		all = append(all, Bytes(e))
	}
	return all
}

func lastElement(list Bytes) Bytes { return list[strings.LastIndexByte(string(list), ',')+1:] }

// length returns the number of elements.
func length(list Bytes) int {
	if list == "" {
		return 0
	}
	return strings.Count(string(list), ",") + 1
}

// beginsWith reports whether the first elements of list are those of prefix.
func beginsWith(list, prefix Bytes) bool {
	rest, ok := strings.CutPrefix(string(list), string(prefix))
	return ok && (prefix == "" || rest == "" || rest[0] == ',')
}

// index finds the transaction that appended each element.
func (l *lists) index() {
	for i, t := range l.h {
		l.effective[i] = t.Outcome == Committed
		extended := map[Bytes]bool{}
		for _, op := range slices.Backward(t.Ops) {
			if op.Kind != Append {
				continue
			}
			if l.keys[op.Key] == nil {
				l.keys[op.Key] = &list{key: op.Key, origin: map[Bytes]write{}}
			}
			k, element := l.keys[op.Key], lastElement(op.Value)
			if _, twice := k.origin[element]; twice {
				l.add(Malformed, "%s appended %s to %q, but an element must be unique", Name(i), shown(element), op.Key)
			}
			k.origin[element], k.appended = write{i, !extended[op.Key]}, append(k.appended, element)
			extended[op.Key] = true
		}
	}
}

// collectReads checks that all reads of a key in a transaction return one list followed by
// the transaction's appends so far, and keeps that list. Locking reads may return a later one.
func (l *lists) collectReads(i int) {
	own, snapshot := map[Bytes]string{}, map[Bytes]Bytes{} // own elements each follow a comma
	t, locked := &l.h[i], map[Pair]bool{}
	note := func(key, value Bytes, forUpdate bool) {
		k := l.keys[key]
		if k == nil {
			return
		}
		rest, ok := strings.CutSuffix(","+string(value), own[key])
		base := Bytes(strings.TrimPrefix(rest, ","))
		switch first, again := snapshot[key]; {
		case !ok:
			l.add(Internal, "%s appended %s to %q and then read %s", Name(i), shown(Bytes(own[key][1:])), key, shown(value))
		case locked[Pair{key, base}]:
		case forUpdate && t.Pessimistic:
			locked[Pair{key, base}], k.reads = true, append(k.reads, listRead{i, base, true, true})
		case again && base != first:
			l.add(Internal, "%s read %s from %q and then %s", Name(i), shown(first), key, shown(value))
		case !again || forUpdate:
			snapshot[key], k.reads = base, append(k.reads, listRead{i, base, forUpdate || t.Serializable, false})
		}
	}
	for _, op := range l.h[i].Ops {
		switch op.Kind {
		case Append:
			own[op.Key] += "," + string(lastElement(op.Value))
		case Get:
			note(op.Key, op.Value, op.ForUpdate)
		}
		for _, p := range op.Pairs {
			note(p.Key, p.Value, false)
		}
	}
}

// checkOrder finds the longest list of a key and checks all reads against it.
func (l *lists) checkOrder(k *list) {
	var longest listRead
	for _, r := range k.reads {
		if length(r.value) > length(longest.value) {
			longest = r
		}
	}
	k.longest = longest.value
	l.checkElements(k, longest)
	for _, r := range k.reads {
		switch w, ok := k.origin[lastElement(r.value)]; {
		case !beginsWith(longest.value, r.value):
			l.add(IncompatibleOrder, "%s read %s from %q, and %s read %s", Name(r.txn), shown(r.value), k.key, Name(longest.txn), shown(longest.value))
			l.checkElements(k, r)
		case ok && w.txn == r.txn:
			l.add(Internal, "%s read %s from %q before it appended the last element", Name(r.txn), shown(r.value), k.key)
		case ok && !w.final:
			l.add(IntermediateRead, "%s read %s from %q, without the later append of %s", Name(r.txn), shown(r.value), k.key, Name(w.txn))
		}
	}
}

// checkElements checks the origin of each element of a read. Its writer has taken effect.
func (l *lists) checkElements(k *list, r listRead) {
	met := map[Bytes]bool{}
	for _, element := range elements(r.value) {
		switch w, ok := k.origin[element]; {
		case met[element]:
			l.add(Duplicate, "%s read %s from %q, with %q twice", Name(r.txn), shown(r.value), k.key, element)
		case !ok:
			l.add(Garbage, "%s read %s from %q, but no transaction appended %s", Name(r.txn), shown(r.value), k.key, shown(element))
		case l.h[w.txn].Outcome == Failed:
			l.add(AbortedRead, "%s read %s from %q, but the failed %s appended %q", Name(r.txn), shown(r.value), k.key, Name(w.txn), element)
		default:
			l.effective[w.txn] = true
		}
		met[element] = true
	}
}

// checkLostUpdates finds transactions that appended to the same list of a key.
func (l *lists) checkLostUpdates(k *list) {
	appends, later, first := map[int]bool{}, map[int]bool{}, map[Bytes]int{}
	for _, r := range k.reads {
		later[r.txn] = later[r.txn] || r.later
	}
	for _, element := range k.appended {
		appends[k.origin[element].txn] = true
	}
	for _, r := range k.reads {
		if !appends[r.txn] || !l.effective[r.txn] || later[r.txn] && !r.later {
			continue
		}
		if other, ok := first[r.value]; ok && other != r.txn {
			l.add(LostUpdate, "%s and %s both read %s from %q and appended to it", Name(other), Name(r.txn), shown(r.value), k.key)
		} else {
			first[r.value] = r.txn
		}
	}
}
