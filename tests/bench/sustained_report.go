package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/flotillakv/flotilla/quantity"
)

// fillReport is everything one run of `bench sustained` found.
type fillReport struct {
	Machine    string        `json:"machine"`
	GOMAXPROCS int           `json:"gomaxprocs"`
	InFlight   int           `json:"in_flight"`
	Data       quantity.Size `json:"data_per_replica"`
	Seconds    float64       `json:"seconds_per_stretch"`
	Production bool          `json:"production,omitempty"`
	Turns      []turn        `json:"turns"`
}

// print writes the tables: each minute, then what the stretches have come to.
func (r fillReport) print(w io.Writer) {
	data, _ := r.Data.MarshalText() // never fails
	fmt.Fprintf(w, "%s, GOMAXPROCS %d, puts of new and of existing keys in turn, %d in flight, up to %s a replica\n",
		r.Machine, r.GOMAXPROCS, r.InFlight, data)
	if r.Production {
		fmt.Fprintln(w, "The cluster that `flotilla init` writes, with transactional keys, beside etcd with TLS.")
	}
	t := newTable(w, "value", "side", "load", "minute", "puts/s", "p50", "p99", "longest", "stall", "disk stalled", "CPU µs/put", "memory MiB", "written x", "failed")
	for _, turn := range r.Turns {
		for _, s := range []struct {
			load string
			*stretch
		}{{"full", turn.Full}, {"half", turn.Half}} {
			if s.stretch == nil {
				continue
			}
			for i, m := range s.Minutes {
				t.AppendRow(table.Row{turn.ValueSize, turn.Side, s.load, i + 1, fmt.Sprintf("%.0f", m.Rate), short(m.P50), short(m.P99), short(m.Longest), short(m.Stall), short(m.Disk),
					fmt.Sprintf("%.1f", float64(m.CPU)/1000), m.Memory >> 20, fmt.Sprintf("%.1f", m.Written), m.Failed})
			}
		}
		t.AppendSeparator()
	}
	t.Render()
	r.printSummary(w)
	for _, turn := range r.Turns {
		turn.printWarnings(w)
	}
}

func (t turn) printWarnings(w io.Writer) {
	for _, warning := range t.Warnings {
		fmt.Fprintln(w, "WARNING:", warning)
	}
}

func (r fillReport) printSummary(w io.Writer) {
	fmt.Fprintln(w, "\nin all: the rate of the last minute against the first, rates and CPU a put against the others, then at half of the rate")
	t := newTable(w, "value", "side", "puts/s", "last/first", "filled/empty", "rate x etcd", "CPU x etcd", "rate x pebble", "memory MiB", "written x", "half: p99", "half: stall", "half: longest", "keys", "read back", "")
	for _, turn := range r.Turns {
		failure, _, _ := strings.Cut(turn.Error, "\n") // a log may follow
		if turn.Full == nil {
			t.AppendRow(table.Row{turn.ValueSize, turn.Side, "", "", "", "", "", "", "", "", "", "", "", "", "", failure})
			continue
		}
		full, minutes := turn.Full.Whole, turn.Full.Minutes
		var p99, stall, longest any = "", "", ""
		if turn.Half != nil {
			p99, stall, longest = short(turn.Half.Whole.P99), short(turn.Half.Whole.Stall), short(turn.Half.Whole.Longest)
		}
		t.AppendRow(table.Row{turn.ValueSize, turn.Side, fmt.Sprintf("%.0f", full.Rate), fmt.Sprintf("%.2f", minutes[len(minutes)-1].Rate/minutes[0].Rate), turn.Control.ratio(),
			r.against(turn, "etcd", rateOf), r.against(turn, "etcd", cpuOf), r.against(turn, "pebble", rateOf),
			full.Memory >> 20, fmt.Sprintf("%.1f", full.Written), p99, stall, longest, turn.Keys, turn.Checked, failure})
	}
	t.Render()
}

func rateOf(m minute) float64 { return m.Rate }
func cpuOf(m minute) float64  { return float64(m.CPU) }

// against compares a turn with another side's at the same value size, if there is one.
func (r fillReport) against(t turn, side string, of func(minute) float64) string {
	for _, o := range r.Turns {
		if o.Side == side && side != t.Side && o.ValueSize == t.ValueSize && o.Full != nil {
			ratio := fmt.Sprintf("%.2f", of(t.Full.Whole)/of(o.Full.Whole))
			if t.Full.stalled() || o.Full.stalled() {
				ratio += " (disk stalled)"
			}
			return ratio
		}
	}
	return ""
}
