package ycsb

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/pingcap/go-ycsb/pkg/util"
	"github.com/tikv/client-go/v2/rawkv"
	"github.com/tikv/client-go/v2/txnkv"
)

const (
	records = 2000
	threads = 16
	fields  = 10 // of a row
	prefix  = "usertable:"
)

// workloads lists the operations that each workload must report.
var workloads = map[string][]string{
	"a": {"READ", "UPDATE"},
	"b": {"READ", "UPDATE"},
	"c": {"READ"},
	"d": {"READ", "INSERT"},
	"e": {"SCAN", "INSERT"},
	"f": {"READ", "UPDATE", "READ_MODIFY_WRITE"},
}

func TestRawWorkloads(t *testing.T) {
	client, err := rawkv.NewClientWithOpts(context.Background(), strings.Split(scheduler(t), ","))
	check(t, err)
	defer func() { _ = client.Close() }()
	runWorkloads(t, build(t, "raw"), func(t *testing.T) table {
		keys, values, err := client.Scan(t.Context(), []byte(prefix), nil, rawkv.MaxRawKVScanLimit)
		check(t, err)
		rows := table{}
		for i, key := range keys {
			rows[string(key)] = values[i]
		}
		return rows
	})
}

func TestTxnWorkloads(t *testing.T) {
	client, err := txnkv.NewClient(strings.Split(scheduler(t), ","))
	check(t, err)
	defer func() { _ = client.Close() }()
	runWorkloads(t, build(t, "txn"), func(t *testing.T) table {
		txn, err := client.Begin()
		check(t, err)
		rows := table{}
		it, err := txn.Iter([]byte(prefix), nil)
		for ; err == nil && it.Valid(); err = it.Next() {
			rows[string(it.Key())] = it.Value()
		}
		check(t, err)
		return rows
	})
}

func runWorkloads(t *testing.T, c command, read func(*testing.T) table) {
	rows := records
	c.run(t, "load", "a", map[string]any{"recordcount": rows, "threadcount": threads}).want(t, rows, false, "INSERT")
	read(t).want(t, rows, 100, true)

	// go-ycsb does not retry. Two of its transactions that update one row conflict, so only
	// a single thread must get no error at all.
	for _, name := range slices.Sorted(maps.Keys(workloads)) {
		for _, load := range []struct{ threads, operations int }{{1, 500}, {threads, 4000}} {
			t.Run(fmt.Sprintf("%s/%d threads", name, load.threads), func(t *testing.T) {
				s := c.run(t, "run", name, map[string]any{
					"recordcount": rows, "operationcount": load.operations, "threadcount": load.threads,
					"maxscanlength": 100, // the file's scans have one row, and never cross a region's end
				})
				rows += s.counts["INSERT"]
				s.want(t, load.operations, c.kind == "txn" && load.threads > 1, workloads[name]...)
				read(t).want(t, rows, 100, true)
			})
		}
	}

	// With dataintegrity an update writes what was there, so a lost one would not show.
	t.Run("every row is updated once", func(t *testing.T) {
		c.run(t, "run", "a", map[string]any{
			"recordcount": rows, "operationcount": rows, "threadcount": threads, "requestdistribution": "sequential",
			"readproportion": 0, "updateproportion": 1, "writeallfields": true, "dataintegrity": false, "fieldlength": 30,
		}).want(t, rows, false, "UPDATE")
		read(t).want(t, rows, 30, false)
	})
}

// want expects n operations of these kinds. No operation may fail, except for a few updates
// with a write conflict if conflicts is set.
func (s summary) want(t *testing.T, n int, conflicts bool, kinds ...string) {
	t.Helper()
	allowed := append([]string{"TOTAL"}, kinds...)
	if conflicts {
		allowed = append(allowed, "UPDATE_ERROR")
	}
	for row, count := range s.counts {
		if !slices.Contains(allowed, row) {
			t.Errorf("the summary has a row %s with %d operations", row, count)
		}
	}
	for _, kind := range kinds {
		if s.counts[kind] == 0 {
			t.Errorf("the summary has no row %s", kind)
		}
	}
	for _, text := range s.errors {
		if !strings.Contains(text, "write conflict") {
			t.Fatalf("an operation failed: %s", text)
		}
	}
	failed := s.counts["UPDATE_ERROR"]
	if failed != len(s.errors) || failed > s.counts["UPDATE"]/5 {
		t.Errorf("%d updates succeeded and %d failed, with %d write conflicts", s.counts["UPDATE"], failed, len(s.errors))
	}
	// TOTAL counts a read-modify-write twice, as a read and as an update.
	if done := s.counts["TOTAL"] + failed - s.counts["READ_MODIFY_WRITE"]; done != n {
		t.Errorf("%d operations, want %d", done, n)
	}
}

// table maps keys to encoded rows.
type table map[string][]byte

// want expects exactly the first n rows, with fields of a length. A field that go-ycsb has
// derived begins with its key and name.
func (rows table) want(t *testing.T, n, length int, derived bool) {
	t.Helper()
	if len(rows) != n {
		t.Errorf("the table has %d rows, want %d", len(rows), n)
	}
	for i := range int64(n) {
		key := fmt.Sprintf("user%d", util.Hash64(i))
		row, err := util.DecodeRow(rows[prefix+key])
		check(t, err)
		for field := range int64(fields) {
			if got := row[field]; len(got) != length || derived != bytes.HasPrefix(got, fmt.Appendf(nil, "%s:field%d:", key, field)) {
				t.Fatalf("row %d, %s, field %d: %q", i, key, field, got)
			}
		}
	}
}
