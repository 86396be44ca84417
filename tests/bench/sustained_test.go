package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// moody is a shelf that refuses one put in a hundred.
type moody struct {
	*shelf
	puts atomic.Int64
}

func (m *moody) put(ctx context.Context, worker int, key, value []byte) error {
	if m.puts.Add(1)%100 == 0 {
		return errors.New("not now")
	}
	return m.shelf.put(ctx, worker, key, value)
}

func testFilling(t *testing.T) filling {
	return filling{dir: t.TempDir(), inFlight: 8, duration: 200 * time.Millisecond, minute: 50 * time.Millisecond, data: 46 * 80, half: true, progress: t.Output()}
}

func TestFillingStopsAtItsLimitAndReadsBack(t *testing.T) {
	s := &moody{shelf: &shelf{values: map[string][]byte{}}}
	done := turn{ValueSize: 32}
	if err := testFilling(t).fill(t.Context(), s, &done); err != nil {
		t.Fatal(err)
	}
	if done.Keys != 80 || len(s.values) != 80 || done.Checked != 80 {
		t.Errorf("%d keys put, %d there, %d read back; want 80, all different", done.Keys, len(s.values), done.Checked)
	}
	full, half := done.Full.Whole, done.Half.Whole
	if due := full.Rate / 2 * testFilling(t).duration.Seconds(); math.Abs(float64(half.Puts)-due) > 1 {
		t.Errorf("%d puts at half of %.0f/s, want %.0f", half.Puts, full.Rate, due)
	}
	var sum int64
	for _, m := range done.Full.Minutes {
		sum += m.Puts
	}
	if len(done.Full.Minutes) < 2 || sum != full.Puts || full.Failed == 0 || full.Failure != "not now" {
		t.Errorf("%d minutes with %d puts, in all %+v", len(done.Full.Minutes), sum, full)
	}
	s.forget = true
	if err := testFilling(t).fill(t.Context(), s, &done); err == nil || !strings.Contains(err.Error(), "read back") {
		t.Errorf("a side that forgets: %v", err)
	}
}

func TestTheControlGivesEachClusterItsOwnPuts(t *testing.T) {
	f := testFilling(t)
	filled, empty := &moody{shelf: &shelf{values: map[string][]byte{}}}, &moody{shelf: &shelf{values: map[string][]byte{}}}
	c, err := f.alternate(t.Context(), filled, empty, f.writers(32))
	if err != nil {
		t.Fatal(err)
	}
	for s, m := range map[*moody]minute{filled: c.Filled, empty: c.Empty} {
		if m.Puts == 0 || m.Puts+m.Failed != s.puts.Load() || m.Seconds < 0.99*f.minute.Seconds() {
			t.Errorf("a side got %d puts, and is reported with %v in %v s", s.puts.Load(), m, m.Seconds)
		}
	}
}

func TestKeysNeverRepeat(t *testing.T) {
	if d := new(big.Int).GCD(nil, nil, big.NewInt(keyStride), big.NewInt(keySpace)); d.Int64() != 1 {
		t.Errorf("keys repeat after %d", keySpace/d.Int64())
	}
}

func TestStallIsTimeWithoutAnyAnswer(t *testing.T) {
	m, err := newMonitor(&shelf{}, t.TempDir(), 100)
	if err != nil {
		t.Fatal(err)
	}
	at := func(s int) time.Time { return m.begin.at.Add(time.Duration(s) * time.Second) }
	for _, put := range [][2]int{{0, 1}, {0, 4}, {1, 6}, {5, 5}, {6, 7}} { // begin and end
		m.answered(at(put[0]), at(put[1]))
	}
	got, err := m.take()
	if err != nil || got.Stall != 3*time.Second || got.Longest.Round(time.Second) != 5*time.Second || got.Puts != 5 {
		t.Errorf("%+v, %v; want a stall of 3 s and a latency of 5 s", got, err)
	}
}

func TestFillReportCompares(t *testing.T) {
	one := func(side string, first, last, whole float64, cpu time.Duration) turn {
		return turn{Side: side, ValueSize: 128, Full: &stretch{Minutes: []minute{{Rate: first}, {Rate: last}}, Whole: minute{Rate: whole, CPU: cpu}}}
	}
	var out bytes.Buffer
	fillReport{Turns: []turn{one("badger", 1000, 600, 800, 30), one("pebble", 1100, 1000, 1000, 20), one("etcd", 250, 250, 250, 100), {Side: "etcd", ValueSize: 16, Error: "no leader"}}}.print(&out)
	for _, want := range []string{"0.60", "3.20", "0.30", "0.80", "no leader"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
}

func TestSustainedChartHasEachMinuteAndSkipsFailedSides(t *testing.T) {
	minutes := []minute{{Rate: 900, P99: 2 * time.Millisecond}, {Rate: 700, P99: 3 * time.Millisecond}}
	r := fillReport{Turns: []turn{{Side: "pebble", Full: &stretch{Minutes: minutes}}, {Side: "etcd", Error: "no leader"}}}

	var points []string
	for _, p := range r.chart().Points {
		points = append(points, fmt.Sprint(p.Series, " ", p.Group, ": ", p.Value))
	}
	require.Equal(t, []string{"Flotilla 1: 900", "Flotilla 1: 2", "Flotilla 2: 700", "Flotilla 2: 3"}, points)
}

func TestAStalledDiskMarksTheRunAndItsRatios(t *testing.T) {
	for _, c := range []struct {
		syncs   int
		each    time.Duration
		stalled bool
	}{{20, 100 * time.Millisecond, false}, {70, 100 * time.Millisecond, true}, {1, 2 * time.Second, true}} {
		m := monitor{now: newMinute()}
		for range c.syncs {
			m.diskStalled(c.each)
		}
		theirs := turn{Side: "etcd", Full: &stretch{Minutes: []minute{m.now}, Whole: newMinute()}}
		theirs.Full.Whole.add(m.now)
		theirs.Full.Whole.Seconds = 600
		theirs.Warnings = theirs.diskWarnings()

		var out bytes.Buffer
		fillReport{Turns: []turn{{Side: "badger", Full: &stretch{Minutes: []minute{{}}}}, theirs}}.print(&out)
		for _, mark := range []string{"(disk stalled)", "do not quote"} {
			if strings.Contains(out.String(), mark) != c.stalled {
				t.Errorf("%+v: %q is wrong or missing in\n%s", c, mark, &out)
			}
		}
	}
}

func TestFillingRefusesWhatItCannotDo(t *testing.T) {
	for flags, want := range map[string]string{
		"-sides=pebble,mysql":                "-sides",
		"-value-sizes=8":                     "-value-sizes",
		"-data=1KiB":                         "-data",
		"-data=1TiB -value-sizes=128":        "-data",
		"-inflight=0":                        "in flight",
		"-duration=1ms":                      "second",
		"-duration=1m unknown":               "arguments",
		"-sides=etcd -duration=1m -data=4GB": "",
	} {
		_, err := readFilling(strings.Fields(flags))
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", flags, err, want)
		}
	}
	f := testFilling(t)
	f.data = 1 << 50
	if err := f.checkSpace(); err == nil || !strings.Contains(err.Error(), "free") {
		t.Errorf("a disk that is too small: %v", err)
	}
}
