package main

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/tests/bench/internal/plot"
	"github.com/flotillakv/flotilla/tests/measure"
)

// This file turns the reports of the benchmarks into the data of their charts.

const csvUsage = "file for the data of the chart, which the subcommand plots draws"

// writeCSV does nothing without a file.
func writeCSV(file string, d plot.Data) error {
	if file == "" {
		return nil
	}
	return os.WriteFile(file, d.CSV(), 0o644)
}

func spreadPoint(panel, group, series string, s measure.Spread) plot.Point {
	return plot.Point{Panel: panel, Group: group, Series: series, Value: s.Median, Low: s.Low, High: s.High}
}

// sideNames calls a cluster on pebble Flotilla, because that is the engine in production.
var sideNames = strings.NewReplacer("pebble", "Flotilla", "badger", "Badger")

func countClients(n int) string {
	if n == 1 {
		return "1 client"
	}
	return fmt.Sprint(n, " clients")
}

// sharedMachine takes the result of [machine], whose "2 x" a reader would take for two processors.
func sharedMachine(name string) string {
	return "All servers and the load share one machine: " + strings.Replace(name, " x ", " cores of ", 1) + "."
}

// enginesChart has the throughput of the part engines, relative to etcd's.
func (r report) enginesChart() plot.Data {
	rows := filter(r.Rows, func(r row) bool { return r.Against == "etcd" })
	d := plot.Data{Title: "Operations a second, as a multiple of etcd's", Notes: []string{
		fmt.Sprintf("Values have %d bytes. Keys are transactional unless marked raw.", r.ValueSize),
		fmt.Sprintf("Bars are medians of %d pairs of runs. Lines span the lowest and the highest pair.", r.Pairs),
		sharedMachine(r.Machine),
	}}

	for _, engines := range byOp(rows) {
		panel, op := engines[0].conditions(), engines[0].Op
		for _, row := range engines {
			d.Points = append(d.Points, spreadPoint(panel, op, engineNames[row.Engine], row.ratio(rate)))
		}
		d.Points = append(d.Points, plot.Point{Panel: panel, Group: op, Series: plot.Baseline, Value: 1})
	}
	return d
}

var apiSeries = map[string]string{nativeAPIName: "Flotilla, native API", etcdAPIName: "Flotilla, etcd API"}

// throughputChart has the throughput of the part production.
func (r report) throughputChart() plot.Data {
	d := plot.Data{Title: "Throughput in operations a second (more is better)", Notes: []string{
		fmt.Sprintf("Both systems have three nodes and TLS, and sync every write. Values have %d bytes.", r.ValueSize),
		fmt.Sprintf("Bars are medians of %d runs of %g s, and lines span the runs. Each column has its own scale.",
			r.Pairs, r.Seconds),
		sharedMachine(r.Machine),
	}}

	rows := filter(r.Rows, func(r row) bool { return r.Against == "etcd" })
	for _, apis := range groupBy(rows, func(r row) string { return fmt.Sprint(r.Op, r.InFlight) }) {
		add := func(series string, runs []result) {
			rates := measure.SpreadOf(measure.Column(runs, rate))
			d.Points = append(d.Points, spreadPoint(countClients(apis[0].InFlight), apis[0].Op, series, rates))
		}
		for _, row := range apis {
			add(apiSeries[row.API], row.Ours)
		}
		add(plot.Baseline, apis[0].Theirs) // both APIs are compared with the same runs
	}
	return d
}

// chart has each minute at full throughput.
func (r fillReport) chart() plot.Data {
	clusters := "Flotilla has raw keys, and neither system has TLS."
	if r.Production {
		clusters = "Flotilla is the production cluster, through its native API. Both systems have TLS."
	}
	d := plot.Data{Title: "Sustained writes, minute by minute"}

	var sizes []string
	for _, turns := range groupBy(r.Turns, func(t turn) string { return fmt.Sprint(t.ValueSize) }) {
		sizes = append(sizes, fmt.Sprint(turns[0].ValueSize))
	}
	for _, t := range filter(r.Turns, func(t turn) bool { return t.Full != nil }) {
		series := sideNames.Replace(t.Side)
		if len(sizes) > 1 {
			series = fmt.Sprint(series, " ", t.ValueSize)
		}
		for i, m := range t.Full.Minutes {
			minute := fmt.Sprint(i + 1)
			d.Points = append(d.Points,
				plot.Point{Panel: "Puts a second (more is better)", Group: minute, Series: series, Value: m.Rate},
				plot.Point{Panel: "p99 latency in ms (less is better)", Group: minute, Series: series, Value: inMillis(m.P99)})
		}
	}

	d.Notes = []string{
		fmt.Sprintf("Puts of %s bytes from %s. Every second put adds a key.", strings.Join(sizes, ", "), countClients(r.InFlight)),
		clusters,
		sharedMachine(r.Machine),
	}
	return d
}

// chart has the median latencies of all sides.
func (z zoning) chart(reports []zoneReport) plot.Data {
	d := plot.Data{Title: "Median latency in ms, by the round trip between zones (less is better)", Notes: []string{
		"Three zones, without TLS. The clients are in Flotilla's preferred zone, and at etcd's leader.",
		"Proxies delay the traffic between zones. Each column has its own scale.",
		sharedMachine(machine()),
	}}

	for _, r := range reports {
		for _, row := range r.Rows {
			panel := fmt.Sprintf("%g ms, %s", inMillis(r.RoundTrip), countClients(row.Callers))
			for i := range r.Sides {
				side := (i + 1) % len(r.Sides) // etcd is the first side, and the last bar
				series := sideNames.Replace(r.Sides[side])
				latency := time.Duration(pooled(row.Runs[side]).ValueAtQuantile(50)) * time.Microsecond
				d.Points = append(d.Points, plot.Point{Panel: panel, Group: row.Op, Series: series, Value: inMillis(latency)})
			}
		}
	}
	return d
}
