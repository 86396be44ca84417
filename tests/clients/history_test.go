//go:build linux

package clients

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/flotillakv/flotilla/kv/client"
)

// The workloads have the same numbers and names.
const (
	accounts       = 100
	openingBalance = 100
	seats          = 2

	lockKey   = "lock"
	fenceKey  = "fence"
	jobPrefix = "\x02job\x00" // the ordered keys whose first element is "job"

	watchStart, watchEnd = "account/", "booking0" // the accounts and the bookings
)

// findings collects violations. It keeps the first of each kind, because the others usually follow.
type findings struct {
	mu    sync.Mutex
	first map[string]string
}

func (f *findings) add(kind, format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.first == nil {
		f.first = map[string]string{}
	}
	f.first[kind] = cmp.Or(f.first[kind], kind+": "+fmt.Sprintf(format, args...))
}

func (f *findings) list() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Sorted(maps.Values(f.first))
}

// change is a committed put or deletion of a key.
type change struct {
	key, value string
	deleted    bool
	at         client.Timestamp
}

type job struct {
	Priority int
	ID       string
}

func (j job) compare(other job) int {
	return cmp.Or(cmp.Compare(j.Priority, other.Priority), cmp.Compare(j.ID, other.ID))
}

// history replays every commit of the keyspace from a watch of the Go client, and checks the
// application's rules after each. It therefore finds a violation that a later commit repairs.
type history struct {
	findings *findings

	mu       sync.Mutex
	position client.Position // up to which the commits are applied
	keys     map[string]string
	watched  []change // the changes that the workloads' watchers must report

	balances map[string]int // according to the receipts
	bookings map[string]bool
	queue    map[string]job
	lockPuts []string // the commit timestamps of the present holder's puts, in decimal
}

func openingKeys() map[string]string {
	keys := map[string]string{"doctor/ada": "on call", "doctor/bob": "on call"}
	for n := range accounts {
		keys[fmt.Sprint("account/", n)] = strconv.Itoa(openingBalance)
	}
	return keys
}

// newHistory begins at a time when the keyspace has the opening keys.
func newHistory(start client.Timestamp, f *findings) *history {
	h := &history{
		findings: f, position: client.Position{Time: start}, keys: openingKeys(),
		balances: map[string]int{}, bookings: map[string]bool{}, queue: map[string]job{},
	}
	for n := range accounts {
		h.balances[fmt.Sprint("account/", n)] = openingBalance
	}
	return h
}

// follow applies commits up to a time, or until ctx ends if the time is zero.
func (h *history) follow(ctx context.Context, c *client.Client, until client.Timestamp) error {
	var pending []change
	for e, err := range c.Watch(ctx, client.Watch{After: h.position, Until: until, Transactions: true}) {
		if err != nil {
			return err
		}

		switch e.Kind {
		case client.EventPut, client.EventDelete:
			pending = append(pending, change{string(e.Key), string(e.Value), e.Kind == client.EventDelete, e.Commit})
		case client.EventResolved:
			h.advance(pending, e.Position)
			pending = nil
		case client.EventReset:
			return fmt.Errorf("the history has a gap at %v", e.At)
		}
	}
	return nil
}

// advance applies changes that are in the order of their commits. Transactions with the same commit
// timestamp have no order, so they are applied together.
func (h *history) advance(changes []change, to client.Position) {
	h.mu.Lock()
	defer h.mu.Unlock()

	for len(changes) > 0 {
		at, n := changes[0].at, 1
		for n < len(changes) && changes[n].at == at {
			n++
		}

		for _, c := range changes[:n] {
			h.checkChange(c)
		}
		for _, c := range changes[:n] {
			h.apply(c)
		}
		h.checkRules(at)
		changes = changes[n:]
	}
	h.position = to
}

// checkChange compares a change with the state that precedes its commit.
func (h *history) checkChange(c change) {
	previous, exists := h.keys[c.key]
	family, _, _ := strings.Cut(c.key, "/")

	switch {
	case family == "receipt" && exists:
		h.findings.add("doubled transfer", "%s is written again at %v", c.key, c.at)
	case (family == "submitted" || family == "finished") && exists:
		h.findings.add("doubled job", "%s is written again at %v", c.key, c.at)
	case strings.HasPrefix(c.key, jobPrefix) && c.deleted:
		h.checkClaim(c)
	case c.key == lockKey && exists && !c.deleted && c.value != previous:
		h.findings.add("two holders", "%q replaces %q at %v", c.value, previous, c.at)

	// Holders follow each other in time, so this also shows that their tokens rise. A holder that has
	// lost the response to its acquisition may know only the timestamp of a later put.
	case c.key == fenceKey && !slices.Contains(h.lockPuts, c.value):
		h.findings.add("unguarded write", "the token %s writes at %v, when the holder has %v", c.value, c.at, h.lockPuts)
	}
}

func (h *history) checkClaim(c change) {
	claimed, queued := h.queue[c.key]
	if !queued {
		h.findings.add("doubled job", "%q is claimed at %v, but is not in the queue", c.key, c.at)
		return
	}

	if first := slices.MinFunc(slices.Collect(maps.Values(h.queue)), job.compare); first != claimed {
		h.findings.add("job out of order", "%v is claimed before %v at %v", claimed, first, c.at)
	}
}

func (h *history) apply(c change) {
	_, existed := h.keys[c.key]
	if c.key >= watchStart && c.key < watchEnd {
		h.watched = append(h.watched, c)
	}

	if c.deleted {
		delete(h.keys, c.key)
		delete(h.bookings, c.key)
		delete(h.queue, c.key)
		if c.key == lockKey {
			h.lockPuts = nil
		}
		return
	}

	h.keys[c.key] = c.value
	switch {
	case strings.HasPrefix(c.key, "receipt/") && !existed:
		var receipt struct {
			Source, Target string
			Amount         int
		}
		h.decode(c, &receipt)
		h.balances[receipt.Source] -= receipt.Amount
		h.balances[receipt.Target] += receipt.Amount
	case strings.HasPrefix(c.key, "booking/"):
		h.bookings[c.key] = true
	case strings.HasPrefix(c.key, jobPrefix):
		var j job
		h.decode(c, &j)
		h.queue[c.key] = j
	case c.key == lockKey:
		h.lockPuts = append(h.lockPuts, strconv.FormatUint(uint64(c.at), 10))
	}
}

func (h *history) decode(c change, into any) {
	if err := json.Unmarshal([]byte(c.value), into); err != nil {
		h.findings.add("damaged value", "%q has %q: %v", c.key, c.value, err)
	}
}

func (h *history) checkRules(at client.Timestamp) {
	for account, balance := range h.balances {
		if h.keys[account] != strconv.Itoa(balance) || balance < 0 {
			h.findings.add("wrong balance", "%s has %s at %v, and its receipts say %d", account, h.keys[account], at, balance)
		}
	}
	if h.keys["doctor/ada"] == "" && h.keys["doctor/bob"] == "" {
		h.findings.add("write skew", "no doctor is on call at %v", at)
	}
	if len(h.bookings) > seats {
		h.findings.add("phantom", "%d seats have %d bookings at %v", seats, len(h.bookings), at)
	}
}

func (h *history) has(key string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	_, exists := h.keys[key]
	return exists
}
