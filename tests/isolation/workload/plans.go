package workload

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/isolation"
)

// The labels of the transactions that Check looks at.
const (
	auditLabel = "audit"
	forkLabel  = "read counts"
	skewLabel  = "skew"
)

// A balance and a count are stored as a mark, the number, "@" and a unique text.
const (
	balanceMark = "$"
	countMark   = "n"
)

func (t *txn) putNumber(key, mark string, n int) {
	t.write(isolation.Put, key, fmt.Sprintf("%s%d@%s", mark, n, t.unique()))
}

// numberOf returns the number in a value with that mark, and 0 for any other value.
func numberOf[S ~string](value S, mark string) int {
	rest, marked := strings.CutPrefix(string(value), mark)
	if !marked {
		return 0
	}
	digits, _, _ := strings.Cut(rest, "@")
	n, _ := strconv.Atoi(digits) // isolation.Exact reports a damaged value
	return n
}

// hot returns a number below n. Small ones are more frequent, so that transactions meet.
func hot(r *rand.Rand, n int) int { return r.IntN(1 + r.IntN(n)) }

// group returns one of the disjoint groups of keys. Its members lie far apart.
func group(r *rand.Rand, keys []string, size int) (members []string) {
	groups := len(keys) / size
	for i := hot(r, groups); len(members) < size; i += groups {
		members = append(members, keys[i])
	}
	return members
}

// bank plans a transfer or an audit. An account may be overdrawn, and an empty one is deleted.
func (w *Workload) bank(r *rand.Rand) plan {
	accounts := w.keys[Bank]
	switch roll := r.IntN(10); roll {
	case 0:
		return plan{auditLabel, true, func(t *txn) { t.batchGet(accounts...) }}
	case 1, 2:
		return plan{auditLabel, true, func(t *txn) { t.scan(w.everything(roll == 2)) }}
	}
	from := r.IntN(len(accounts))
	to := (from + 1 + r.IntN(len(accounts)-1)) % len(accounts)
	amount := 1 + r.IntN(5)
	return plan{"transfer", false, func(t *txn) {
		keys := []string{accounts[from], accounts[to]}
		for i, value := range t.batchGet(keys...) {
			if balance := numberOf(value, balanceMark) + amount*(2*i-1); balance == 0 {
				t.write(isolation.Delete, keys[i], "")
			} else {
				t.putNumber(keys[i], balanceMark, balance)
			}
		}
	}}
}

// longFork plans to count up one key of a group, or to read the group key by key.
func (w *Workload) longFork(r *rand.Rand) plan {
	keys := group(r, w.keys[LongFork], groupSize)
	r.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	if r.IntN(2) == 0 {
		return plan{"count", false, func(t *txn) { t.putNumber(keys[0], countMark, numberOf(t.get(keys[0]), countMark)+1) }}
	}
	return plan{forkLabel, true, func(t *txn) {
		for _, key := range keys {
			t.get(key)
		}
	}}
}

// fullList is the number of elements at which a list retires.
const fullList = 24

// lists plans up to four reads of lists, and in most transactions appends to some of them.
func (w *Workload) lists(r *rand.Rand) plan {
	readOnly := r.IntN(4) == 0
	return plan{"lists", readOnly, func(t *txn) {
		for range 1 + r.IntN(4) {
			slot := hot(r, len(w.retired))
			key, retired := w.currentList(slot)
			list := t.get(key)
			if strings.Count(list, ",")+1 >= fullList {
				w.retire(slot, retired)
			} else if !readOnly && r.IntN(3) > 0 {
				t.write(isolation.Append, key, strings.TrimPrefix(list+","+t.unique(), ","))
			}
		}
	}}
}

func (w *Workload) currentList(slot int) (key string, retired int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if key, retired = w.keys[Lists][slot], w.retired[slot]; retired > 0 {
		key += "#" + strconv.Itoa(retired)
	}
	return key, retired
}

func (w *Workload) retire(slot, retired int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.retired[slot] = max(w.retired[slot], retired+1)
}

// skew plans to read a pair of keys and to write one of them.
func (w *Workload) skew(r *rand.Rand) plan {
	pair, side := group(r, w.keys[Skew], 2), r.IntN(2)
	return plan{skewLabel, false, func(t *txn) {
		t.batchGet(pair...)
		t.write(isolation.Put, pair[side], t.unique())
	}}
}

// mixed plans up to six random operations. It reads the keys of all kinds, and writes its own
// without reading them first.
func (w *Workload) mixed(r *rand.Rand) plan {
	keys, readOnly, choices := w.keys[Mixed], r.IntN(4) == 0, 8
	if readOnly {
		choices = 3
	}
	return plan{"mixed", readOnly, func(t *txn) {
		for range 1 + r.IntN(6) {
			switch key := keys[r.IntN(len(keys))]; r.IntN(choices) {
			case 0:
				t.tryGet(key)
			case 1:
				t.batchGet(key, w.all[r.IntN(len(w.all)-1)])
			case 2:
				from := r.IntN(len(w.all) - 1)
				to := from + 1 + r.IntN(len(w.all)-1-from)
				t.scan(client.Scan{From: []byte(w.all[from]), To: []byte(w.all[to]), Limit: r.IntN(12), Reverse: r.IntN(2) == 0})
			case 3, 4:
				t.write(isolation.Delete, key, "")
			default:
				t.write(isolation.Put, key, t.unique())
			}
		}
	}}
}

// booking plans to book one of a few rooms if it is free, and otherwise to cancel its bookings.
func (w *Workload) booking(r *rand.Rand) plan {
	const guests = 4
	rooms := w.keys[Booking]
	room, guest := rooms[hot(r, groupSize)*(len(rooms)/groupSize)]+"#", strconv.Itoa(r.IntN(guests))
	return plan{"booking", false, func(t *txn) {
		bookings := t.scan(client.Prefix([]byte(room)))
		for _, b := range bookings {
			t.write(isolation.Delete, string(b.Key), "")
		}
		if len(bookings) == 0 {
			t.write(isolation.Put, room+guest, t.unique())
		}
	}}
}

// alsoPutting adds a put that the history leaves out, if the transaction has other writes.
func (p plan) alsoPutting(key []byte) plan {
	return plan{p.label, false, func(t *txn) {
		p.body(t)
		if t.err == nil && t.writes > 0 {
			t.err = t.tx.Put(key, nil)
		}
	}}
}
