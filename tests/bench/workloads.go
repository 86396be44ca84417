package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
)

// A workload is a row of the overview.
type workload struct {
	id, name   string
	data       string // workloads with the same data share their clusters
	op         string // of the load
	writeOnly  bool
	optional   bool   // it runs only if it is selected
	etcdAPI    bool   // the production cluster also gets etcd's requests
	ours, etcd string // the requests of each side, in Markdown
}

// The data of workloads.
const (
	txnData    = "txn"
	rawPutData = "put"
	rawGetData = "get"
)

const (
	etcdGet   = "a linearizable `Get`"
	etcdPut   = "`Put`"
	etcdThree = "one `Txn` that puts the three keys, without a comparison"
)

// workloads has the reads first, while each key has one version.
var workloads = []workload{
	{
		id: "get", name: "get", data: txnData, op: "lone-get", etcdAPI: true,
		ours: "`View` with one `Get`, including its timestamp", etcd: etcdGet,
	}, {
		id: "latest", name: "get without a timestamp", data: txnData, op: "latest",
		ours: "`GetLatest`, which is linearizable for its key", etcd: etcdGet,
	}, {
		id: "put", name: "put of one key", data: txnData, op: "put", writeOnly: true, etcdAPI: true,
		ours: "a `WriteOnly` transaction", etcd: etcdPut,
	}, {
		id: "put-update", name: "put of one key, with Update", data: txnData, op: "put", optional: true,
		ours: "`Update`, which takes two timestamps", etcd: etcdPut,
	}, {
		id: "three", name: "three keys in three regions", data: txnData, op: "txn", writeOnly: true,
		ours: "a `WriteOnly` transaction with a key from each third of the keys", etcd: etcdThree,
	}, {
		id: "three-update", name: "three keys, with Update", data: txnData, op: "txn", optional: true,
		ours: "`Update` with a key from each third of the keys", etcd: etcdThree,
	}, {
		id: "prefix", name: "three keys that share a prefix", data: txnData, op: "prefix", writeOnly: true,
		ours: "a `WriteOnly` transaction with consecutive keys, which rarely span two regions", etcd: etcdThree,
	}, {
		id: "rmw", name: "read-modify-write", data: txnData, op: "modify",
		ours: "an optimistic `Update` that gets and puts one key, without contention",
		etcd: etcdGet + ", then a `Txn` that compares the key's revision and puts it",
	}, {
		id: "raw-put", name: "raw put", data: rawPutData, op: "put",
		ours: "`Put`", etcd: etcdPut,
	}, {
		id: "raw-get", name: "raw get after writes", data: rawGetData, op: "get",
		ours: "`Get`, right after a run of puts", etcd: etcdGet + ", right after a run of puts",
	},
}

func (w workload) transactional() bool { return w.data == txnData }

func workloadIDs(all []workload) string {
	var ids []string
	for _, w := range all {
		ids = append(ids, w.id)
	}
	return strings.Join(ids, ",")
}

// selectWorkloads parses the flag -rows. An empty list selects all that are not optional.
func selectWorkloads(from []workload, list string) ([]workload, error) {
	if list == "" {
		return filter(from, func(w workload) bool { return !w.optional }), nil
	}

	ids := strings.Split(list, ",")
	for _, id := range ids {
		if !slices.ContainsFunc(from, func(w workload) bool { return w.id == id }) {
			return nil, fmt.Errorf("-rows %q: want some of %s", id, workloadIDs(from))
		}
	}
	return filter(from, func(w workload) bool { return slices.Contains(ids, w.id) }), nil
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !keep(v) })
}

// on returns the workload as one side runs it.
func (w workload) on(s side, p plan, inFlight int) entrant {
	if t, ok := s.(transactions); ok {
		t.writeOnly = w.writeOnly
		s = t
	}

	l := p.load(w.op, inFlight)
	l.afterWrites = w.data == rawGetData
	return entrant{s, l}
}

func printRequests(out io.Writer, selected []workload) {
	fmt.Fprint(out, "\nWhat one operation is:\n\n")
	t := newTable(out, "load", "Flotilla", "etcd, at its leader")
	for _, w := range selected {
		t.AppendRow(table.Row{w.name, w.ours, w.etcd})
	}
	t.RenderMarkdown()
}
