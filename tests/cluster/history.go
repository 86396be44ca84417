package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/flotillakv/flotilla/kv/client"
)

// KV is what the clients of a test use of the cluster.
type KV interface {
	Get(ctx context.Context, key []byte) (value []byte, found bool, err error)
	Put(ctx context.Context, key, value []byte) error
	CompareAndSwap(ctx context.Context, key, previous, value []byte, ttl time.Duration) (client.Swap, error)
}

type kind int

const (
	get kind = iota
	put
	swap
)

// call is one operation on a register. The empty value means that the key is absent;
// writing it is a delete.
type call struct {
	key           string
	kind          kind
	expect, value string
}

// answer is what came back. An unknown answer belongs to a write that may have
// happened, or may still happen.
type answer struct {
	value   string // read, or found by a swap
	swapped bool
	noValue bool // a swap does not report what it has found
	unknown bool
}

// register is the sequential object that each hot key must look like.
var register = porcupine.Model{
	Init: func() any { return "" },
	Partition: func(history []porcupine.Operation) (parts [][]porcupine.Operation) {
		index := map[string]int{}
		for _, op := range history {
			key := op.Input.(call).key
			i, ok := index[key]
			if !ok {
				i, parts = len(parts), append(parts, nil)
				index[key] = i
			}
			parts[i] = append(parts[i], op)
		}
		return parts
	},
	Step: func(state, input, output any) (bool, any) {
		now, in, out := state.(string), input.(call), output.(answer)
		switch in.kind {
		case put:
			return true, in.value
		case swap:
			swaps := now == in.expect
			if !out.unknown && (out.swapped != swaps || !out.noValue && out.value != now) {
				return false, state
			}
			if swaps {
				return true, in.value
			}
			return true, now
		default:
			return out.value == now, now
		}
	},
}

// History is what clients saw of the hot keys.
type History struct {
	begin time.Time
	mu    sync.Mutex
	ops   []porcupine.Operation
}

// NewHistory begins an empty history.
func NewHistory() *History { return &History{begin: time.Now()} }

func (h *History) now() int64 { return time.Since(h.begin).Nanoseconds() }

func (h *History) add(client int, c call, a answer, from, to int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, porcupine.Operation{ClientId: client, Input: c, Output: a, Call: from, Return: to})
}

// Len is the number of operations recorded.
func (h *History) Len() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.ops)
}

// ErrUndecided reports that the check of a history has ended without a verdict.
var ErrUndecided = errors.New("no verdict")

// Check looks for an order of the operations that a single register could have seen. If the time
// runs out, the error is ErrUndecided.
func (h *History) Check(limit time.Duration) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch porcupine.CheckOperationsTimeout(register, h.ops, limit) {
	case porcupine.Ok:
		return nil
	case porcupine.Unknown:
		return fmt.Errorf("history of %d operations: %w within %v", len(h.ops), ErrUndecided, limit)
	}
	return fmt.Errorf("history of %d operations: not linearizable%s", len(h.ops), h.culprit(limit))
}

// culprit describes the first operation that no order explains, and those just before it.
func (h *History) culprit(limit time.Duration) string {
	const shown = 8
	_, info := porcupine.CheckOperationsVerbose(register, h.ops, limit)
	parts := register.Partition(h.ops)
	for i, orders := range info.PartialLinearizations() {
		var longest []int
		for _, order := range orders {
			if len(order) > len(longest) {
				longest = order
			}
		}
		var next *porcupine.Operation // of those that are left, the first to return
		for n := range parts[i] {
			if !slices.Contains(longest, n) && (next == nil || parts[i][n].Return < next.Return) {
				next = &parts[i][n]
			}
		}
		if next == nil {
			continue
		}
		text := "; the best order ends with"
		for _, n := range longest[max(0, len(longest)-shown):] {
			text += describe(parts[i][n])
		}
		return text + "\nand cannot go on with" + describe(*next)
	}
	return ""
}

func describe(op porcupine.Operation) string {
	c, a := op.Input.(call), op.Output.(answer)
	text := map[kind]string{
		get:  fmt.Sprintf("get %s = %q", c.key, a.value),
		put:  fmt.Sprintf("put %s = %q", c.key, c.value),
		swap: fmt.Sprintf("swap %s from %q to %q, found %q", c.key, c.expect, c.value, a.value),
	}[c.kind]
	if c.kind == swap && a.noValue {
		text = fmt.Sprintf("swap %s from %q to %q, swapped: %t", c.key, c.expect, c.value, a.swapped)
	}
	end := time.Duration(op.Return).Round(time.Microsecond).String()
	if a.unknown {
		end = "an unknown outcome"
	}
	return fmt.Sprintf("\n  client %d, from %v to %s: %s", op.ClientId, time.Duration(op.Call).Round(time.Microsecond), end, text)
}

// Client works on the hot keys until the context ends. keys gives the names that are
// hot now; they change so that writes of unknown outcome do not pile up on one key.
// A key is either put or swapped: the raw API promises the two to be atomic only
// when the put says that it minds. A pause keeps histories short enough to check.
func (h *History) Client(ctx context.Context, kv KV, id int, r *rand.Rand, keys func() []string, pause time.Duration) {
	tick := time.NewTicker(pause)
	defer tick.Stop()
	seen := map[string]string{} // what this client last saw, to swap from
	for n := 0; ctx.Err() == nil; n++ {
		hot := keys()
		i := r.IntN(len(hot))
		c := call{key: hot[i], value: fmt.Sprintf("%d-%d", id, n)}
		switch {
		case r.IntN(100) < 60:
			c.kind, c.value = get, ""
		case i%2 == 0:
			c.kind = put
		default:
			c.kind, c.expect = swap, seen[c.key]
		}
		from := h.now()
		a, err := perform(ctx, kv, c)
		switch {
		case err == nil:
			h.add(id, c, a, from, h.now())
			if seen[c.key] = a.value; c.kind == put || a.swapped {
				seen[c.key] = c.value
			}
		case c.kind != get && client.IsOutcomeUnknown(err):
			h.add(id, c, answer{unknown: true}, from, math.MaxInt64)
		} // any other error: the operation had no effect, and nothing was seen
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// perform carries a call out. It runs to its end even when the context of the
// clients ends meanwhile, so that no answer is lost.
func perform(ctx context.Context, kv KV, c call) (a answer, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), operationLimit)
	defer cancel()
	switch c.kind {
	case put:
		return a, kv.Put(ctx, []byte(c.key), []byte(c.value))
	case swap:
		var previous []byte
		if c.expect != "" {
			previous = []byte(c.expect)
		}
		s, err := kv.CompareAndSwap(ctx, []byte(c.key), previous, []byte(c.value), 0)
		return answer{value: string(s.Previous), swapped: s.Swapped}, err
	default:
		value, _, err := kv.Get(ctx, []byte(c.key))
		return answer{value: string(value)}, err
	}
}

// operationLimit is how long one operation of a client may take, a fail-over included.
const operationLimit = 15 * time.Second
