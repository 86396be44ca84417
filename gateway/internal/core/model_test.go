package core

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// model compares the service with a map.
type model struct {
	*rig
	random *rand.Rand
	data   map[string]string
	txn    bool
}

func TestCallsAgreeWithAMap(t *testing.T) {
	onBothKinds(t, Options{}, func(t *testing.T, r *rig, txn bool) {
		m := &model{rig: r, random: rand.New(rand.NewPCG(1, 2)), data: map[string]string{}, txn: txn}
		for range 150 {
			m.writeOnCondition()
			ops := m.operations()
			m.apply(ops, must(r, (*Call).Batch, &gatewaypb.BatchRequest{Operations: ops}).Results)
			if txn {
				m.transact()
				m.compareSnapshots()
			}
			m.scan(txn)
		}
	})
}

func (m *model) text(least, most int) (text []byte) {
	for range least + m.random.IntN(most-least+1) {
		text = append(text, "\x00a\xff"[m.random.IntN(3)])
	}
	return text
}

func (m *model) writeOnCondition() {
	key, value, guess := m.text(1, 2), m.text(0, 1), m.text(0, 1)
	old, exists := m.data[string(key)]
	right, etags := exists && old == string(guess), []string{"other", etagOf(guess)}
	c := []struct {
		match, noneMatch []string
		holds            bool
	}{{nil, nil, true}, {etags, nil, right}, {nil, etags, !right}, {[]string{"*"}, nil, exists}, {nil, []string{"*"}, !exists}}[m.random.IntN(5)]
	var code string
	if m.random.IntN(2) == 0 {
		if code = codeOf(do(m.rig, (*Call).Put, &gatewaypb.PutRequest{Key: key, Value: value, IfMatch: c.match, IfNoneMatch: c.noneMatch})); c.holds {
			m.data[string(key)] = string(value)
		}
	} else if code = codeOf(do(m.rig, (*Call).Delete, &gatewaypb.DeleteRequest{Key: key, IfMatch: c.match, IfNoneMatch: c.noneMatch})); c.holds {
		delete(m.data, string(key))
	}
	require.Equal(m.t, map[bool]string{true: "ok", false: errcode.FailedPrecondition}[c.holds], code)

	got, err := do(m.rig, (*Call).Get, &gatewaypb.GetRequest{Key: key})
	want, exists := m.data[string(key)]
	require.Equal(m.t, map[bool]string{true: "ok", false: errcode.NotFound}[exists], codeOf(got, err))
	require.Equal(m.t, want, string(got.GetValue()))
}

func (m *model) operations() (ops []*gatewaypb.Operation) {
	for range m.random.IntN(20) {
		key := m.text(1, 2)
		choices := []*gatewaypb.Operation{getOp(string(key)), putOp(string(key), m.text(0, 1)), {Op: gatewaypb.Operation_DELETE, Key: key}}
		ops = append(ops, choices[m.random.IntN(3)])
		if m.txn && m.random.IntN(16) == 0 {
			ops = append(ops, &gatewaypb.Operation{Op: gatewaypb.Operation_DELETE_RANGE, Range: m.keyRange(1)})
		}
	}
	return ops
}

// keyRange returns a range whose start has at least so many bytes.
func (m *model) keyRange(least int) *gatewaypb.Range {
	r := &gatewaypb.Range{Prefix: m.text(0, 1), Start: m.text(least, 1), End: m.text(0, 2)}
	if string(r.Start) > string(r.End) {
		r.End = nil
	}
	return r
}

func covers(r *gatewaypb.Range, key string) bool {
	return strings.HasPrefix(key, string(r.Prefix)) && key >= string(r.Start) && (r.End == nil || key < string(r.End))
}

// compareSnapshots changes one key, and checks conditions on the snapshot before that change.
func (m *model) compareSnapshots() {
	before := must(m.rig, (*Call).Txn, &gatewaypb.TxnRequest{}).Position
	key := string(m.text(1, 2))
	op := putOp(key, []byte(m.data[key])) // only the commit timestamp of an existing key changes
	_, changed := m.data[key]
	if m.random.IntN(2) == 0 {
		op = &gatewaypb.Operation{Op: gatewaypb.Operation_DELETE, Key: op.Key}
	} else {
		changed = true
	}
	ops := []*gatewaypb.Operation{op}
	m.apply(ops, must(m.rig, (*Call).Batch, &gatewaypb.BatchRequest{Operations: ops}).Results)

	for range 3 {
		c := &gatewaypb.Condition{Range: m.keyRange(0), Test: &gatewaypb.Condition_UnchangedSince{UnchangedSince: before}}
		resp := must(m.rig, (*Call).Txn, &gatewaypb.TxnRequest{Conditions: []*gatewaypb.Condition{c}})
		require.Equal(m.t, !changed || !covers(c.Range, key), resp.Succeeded, "%v after %v", c, op)
	}
}

func (m *model) apply(ops []*gatewaypb.Operation, results []*gatewaypb.Result) {
	require.Len(m.t, results, len(ops))
	for i, op := range ops {
		switch op.Op {
		case gatewaypb.Operation_PUT:
			m.data[string(op.Key)] = string(op.Value)
		case gatewaypb.Operation_DELETE:
			delete(m.data, string(op.Key))
		case gatewaypb.Operation_DELETE_RANGE:
			before := len(m.data)
			maps.DeleteFunc(m.data, func(key, _ string) bool { return covers(op.Range, key) })
			require.EqualValues(m.t, before-len(m.data), results[i].Deleted)
		default:
			want, exists := m.data[string(op.Key)]
			require.Equal(m.t, exists, results[i].Found)
			require.Equal(m.t, want, string(results[i].Value))
		}
	}
}

func (m *model) transact() {
	req, want := &gatewaypb.TxnRequest{Success: m.operations(), Failure: m.operations()}, true
	for range m.random.IntN(3) {
		c, guess := &gatewaypb.Condition{Key: m.text(1, 2)}, m.text(0, 1)
		old, exists := m.data[string(c.Key)]
		right := exists && old == string(guess)
		switch n := m.random.IntN(4); n {
		case 0:
			c.Test = &gatewaypb.Condition_Value{Value: guess}
		case 1:
			c.Test = &gatewaypb.Condition_Etag{Etag: etagOf(guess)}
		default:
			c.Test, right = &gatewaypb.Condition_Exists{Exists: n == 2}, exists == (n == 2)
		}
		req.Conditions, want = append(req.Conditions, c), want && right
	}
	resp := must(m.rig, (*Call).Txn, req)
	require.Equal(m.t, want, resp.Succeeded)
	m.apply(map[bool][]*gatewaypb.Operation{true: req.Success, false: req.Failure}[want], resp.Results)
}

// scan reads a range in pages. Writes between the pages must not show in a snapshot.
func (m *model) scan(snapshot bool) {
	r := m.keyRange(0)
	req := &gatewaypb.ScanRequest{Prefix: r.Prefix, Start: r.Start, End: r.End, Limit: 1 + m.random.Uint32N(2), Reverse: m.random.IntN(2) == 0}
	var want, got [][2]string
	for _, key := range slices.Sorted(maps.Keys(m.data)) {
		if covers(r, key) {
			want = append(want, [2]string{key, m.data[key]})
		}
	}
	if req.Reverse {
		slices.Reverse(want)
	}
	for len(got) <= len(want) {
		resp := must(m.rig, (*Call).Scan, req)
		for _, p := range resp.Pairs {
			got = append(got, [2]string{string(p.Key), string(p.Value)})
		}
		if req.PageToken = resp.NextPageToken; req.PageToken == "" {
			break
		}
		require.Len(m.t, resp.Pairs, int(req.Limit))
		if snapshot {
			m.transact()
		}
	}
	require.Equal(m.t, want, got, "%v", req)
}
