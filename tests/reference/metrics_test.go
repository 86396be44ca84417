package reference

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/tests/rig"
)

// metric is a family of metrics. Its kind is empty while it is unknown.
type metric struct{ kind, labels, help string }

type metrics map[string]metric

// described is a collector that only has a description.
type described struct{ desc *prometheus.Desc }

func (d described) Describe(to chan<- *prometheus.Desc) { to <- d.desc }
func (described) Collect(chan<- prometheus.Metric)      {}

// vectorKind returns the type of a vector, which a registry does not report before the first
// sample. It does return the vector to a caller that registers the same description again.
func vectorKind(r *prometheus.Registry, desc *prometheus.Desc) string {
	var known prometheus.AlreadyRegisteredError
	errors.As(r.Register(described{desc}), &known)
	switch known.ExistingCollector.(type) {
	case *prometheus.CounterVec:
		return "counter"
	case *prometheus.GaugeVec:
		return "gauge"
	case *prometheus.HistogramVec:
		return "histogram"
	}
	return ""
}

// add adds all metrics that a registry knows, with or without samples.
func (all metrics) add(t assert.TestingT, r *prometheus.Registry) {
	stream := make(chan *prometheus.Desc)
	go func() { r.Describe(stream); close(stream) }()
	var descs []*prometheus.Desc
	for desc := range stream { // the registry is locked until the end
		descs = append(descs, desc)
	}
	kinds := sampled(t, r)
	for _, desc := range descs {
		var name, help, labels string
		_, err := fmt.Sscanf(desc.String(), "Desc{fqName: %q, help: %q, unit: \"\", constLabels: {}, variableLabels: %s", &name, &help, &labels)
		assert.NoError(t, err, desc)
		if all[name].kind == "" {
			if kinds[name] == "" {
				kinds[name] = vectorKind(r, desc)
			}
			if kinds[name] == "" && strings.HasPrefix(name, "flotilla_scheduler_keyspace_") { // no sample without a keyspace
				kinds[name] = kinds["flotilla_scheduler_catalog_unconfirmed_stores"] // of the same collector
			}
			if kinds[name] == "" && strings.HasPrefix(name, "flotilla_scheduler_standby_") { // no sample in a serving cluster
				kinds[name] = kinds["flotilla_scheduler_role"] // of the same collector
			}
			if kinds[name] == "" && strings.HasPrefix(name, "flotilla_sequencer_") { // no sample without an etcd keyspace
				kinds[name] = map[bool]string{true: "counter", false: "gauge"}[strings.HasSuffix(name, "_total")]
			}
			all[name] = metric{kinds[name], strings.Trim(labels, "{}"), help}
		}
	}
}

// sampled returns the types of the metrics that have a sample.
func sampled(t assert.TestingT, r *prometheus.Registry) map[string]string {
	families, err := r.Gather()
	assert.NoError(t, err)
	kinds := make(map[string]string)
	for _, f := range families {
		kinds[f.GetName()] = strings.ToLower(f.GetType().String())
	}
	return kinds
}

var metricLiteral = regexp.MustCompile(`"((?:flotilla|tikv|raft_engine)_[a-z_]*[a-z])"`)

// namesInSource returns the metrics whose full names appear in the code of the product.
func namesInSource(t *testing.T) (names []string) {
	tree := os.DirFS(root)
	require.NoError(t, fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (name == "tests" || name != "." && d.Name()[0] == '.'):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		if strings.Contains(string(text), "client_golang/prometheus") {
			for _, m := range metricLiteral.FindAllStringSubmatch(string(text), -1) {
				names = append(names, m[1])
			}
		}
		return err
	}))
	require.NotEmpty(t, names)
	return names
}

// runCluster returns the metrics of a scheduler, a store with each engine and a gateway. The cluster uses
// TLS, because some metrics have no sample without it.
func runCluster(t *testing.T) (ofScheduler, ofStores, ofGateway metrics) {
	ctx := context.WithoutCancel(t.Context())
	registry := prometheus.NewRegistry()
	engines := []string{node.Badger, node.Pebble}
	var stores []*prometheus.Registry
	c := rig.Start(t, rig.Options{
		Stores: len(engines), TLS: true,
		AdjustScheduler: func(o *server.Options) { o.Registry = registry },
		AdjustStore: func(i int, o *node.Options) {
			stores = append(stores, prometheus.NewRegistry())
			o.Registry = stores[i]
			o.Config.Storage.Engine = engines[i]
			o.Config.RaftLog.TargetFileSize = 1 << 20
		},
	})
	scheduler, tls := c.Schedulers[0], c.Certs.Config("gateway")

	ofGateway = metrics{}
	o := gateway.Options{Addr: "127.0.0.1:0", Schedulers: []string{scheduler.Addr()}, TLS: &tls, Registry: prometheus.NewRegistry()}
	g, err := gateway.Start(ctx, o)
	require.NoError(t, err)
	ofGateway.add(t, o.Registry)
	g.Close()

	// A store registers some metrics in the background, and the type of others shows only while the
	// scheduler leads.
	ofScheduler, ofStores = metrics{}, metrics{}
	names := namesInSource(t)
	wait.Passes(t, func(t *assert.CollectT) {
		ofScheduler.add(t, registry)
		for _, r := range stores {
			ofStores.add(t, r)
		}
		all := maps.Clone(ofStores)
		maps.Copy(all, ofScheduler)
		maps.Copy(all, ofGateway)
		for _, name := range slices.AppendSeq(slices.Clone(names), maps.Keys(all)) {
			assert.NotEmpty(t, all[name].kind, "%s is not registered, or has no sample that shows its type", name)
		}
	})

	// What disappears when the scheduler stops leading is exported only by a leader.
	require.NoError(t, scheduler.Close(ctx))
	left := metrics{}
	left.add(t, registry)
	for name, m := range ofScheduler {
		if left[name].kind == "" {
			m.help += " Only on the leader."
			ofScheduler[name] = m
		}
	}
	return ofScheduler, ofStores, ofGateway
}

func (p *page) metrics(t *testing.T, all metrics) {
	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		m := all[name]
		assert.Regexp(t, `^[A-Z0-9].*\.$`, strings.TrimSuffix(m.help, " Only on the leader."), "the help of %s must describe it", name)
		rows = append(rows, []string{code(name), m.kind, strings.ReplaceAll(code(m.labels), ",", "`, `"), markKeys(m.help)})
	}
	p.table([]string{"Name", "Type", "Labels", "Meaning"}, rows)
}

func TestMetrics(t *testing.T) {
	t.Parallel()
	ofScheduler, ofStores, ofGateway := runCluster(t)
	p := newPage("Metrics")
	p.prose(metricsIntroduction)
	p.printf("## Scheduler")
	p.metrics(t, ofScheduler)
	p.printf("## Store")
	p.metrics(t, ofStores)
	p.printf("## Gateway")
	p.metrics(t, ofGateway)
	p.check(t, "metrics.md")
}

const metricsIntroduction = `
This page lists the Prometheus metrics of Flotilla. Every store and scheduler serves its own at [´/metrics´](http.md#every-status-port)
on its status port, and a gateway on its only port. [Monitoring](../run/monitoring.md) says which ones to alert on.

A metric that starts with ´tikv_´ or ´raft_engine_´ has the name of TiKV's metric of the same meaning. A metric with labels may be
missing until its first event. A histogram appears as three series, whose names end in ´_bucket´, ´_sum´ and ´_count´.

All roles also export the standard metrics of the Go runtime (´go_´) and of the process (´process_´), and a scheduler those of its
embedded etcd (´etcd_´). They are not listed here.
`
