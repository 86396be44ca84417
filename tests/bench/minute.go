package main

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// minute is what a side did in a minute, or in all of a stretch.
type minute struct {
	Seconds float64       `json:"seconds"`
	Puts    int64         `json:"puts"` // answered
	Rate    float64       `json:"puts_per_second"`
	P50     time.Duration `json:"p50_ns"`
	P99     time.Duration `json:"p99_ns"`
	Longest time.Duration `json:"longest_ns"`       // latency
	Stall   time.Duration `json:"stall_ns"`         // the longest time in which no put was answered
	Disk    time.Duration `json:"disk_stalled_ns"`  // the sum of the probe's slow syncs
	Sync    time.Duration `json:"disk_longest_ns"`  // the longest of them
	CPU     time.Duration `json:"cpu_ns_per_put"`   // of all processes, the load included
	Memory  int64         `json:"anonymous_bytes"`  // of the largest store, at its highest
	Written float64       `json:"written_per_byte"` // by the disk, for each byte of keys and values and replica
	Failed  int64         `json:"failed"`           // puts, which were tried again
	Failure string        `json:"first_failure,omitempty"`

	latency *hdrhistogram.Histogram // in microseconds
	used    usage
}

const longestLatency = int64(10 * time.Minute / time.Microsecond)

func newMinute() minute { return minute{latency: hdrhistogram.New(1, longestLatency, 3)} }

func (m *minute) add(o minute) {
	m.Seconds += o.Seconds
	m.latency.Merge(o.latency)
	m.Stall = max(m.Stall, o.Stall)
	m.Memory = max(m.Memory, o.Memory)
	m.Disk += o.Disk
	m.Sync = max(m.Sync, o.Sync)
	m.Failed += o.Failed
	m.Failure = cmp.Or(m.Failure, o.Failure)
	m.used.cpu += o.used.cpu
	m.used.written += o.used.written
}

// finish computes what follows from the rest.
func (m *minute) finish(pairSize int) {
	m.Puts = m.latency.TotalCount()
	m.Rate = float64(m.Puts) / m.Seconds
	m.P50 = time.Duration(m.latency.ValueAtQuantile(50)) * time.Microsecond
	m.P99 = time.Duration(m.latency.ValueAtQuantile(99)) * time.Microsecond
	m.Longest = time.Duration(m.latency.Max()) * time.Microsecond
	puts := max(1, m.Puts)
	m.CPU = m.used.cpu / time.Duration(puts)
	m.Written = float64(m.used.written) / float64(puts) / float64(pairSize) / 3
}

func (m minute) String() string {
	text := fmt.Sprintf("%.0f/s, p50 %v, p99 %v, longest %v, stall %v, disk stalled %v, %.1f µs CPU a put, %d MiB, %.1f bytes written a byte",
		m.Rate, short(m.P50), short(m.P99), short(m.Longest), short(m.Stall), short(m.Disk), float64(m.CPU)/1000, m.Memory>>20, m.Written)
	if m.Failed > 0 {
		text += fmt.Sprintf(", %d failed, the first with: %s", m.Failed, m.Failure)
	}
	return text
}

// short is a duration with three digits or so.
func short(d time.Duration) time.Duration {
	if d < 10*time.Millisecond {
		return d.Round(10 * time.Microsecond)
	}
	return d.Round(time.Millisecond)
}

// usage is what processes have used so far.
type usage struct {
	at      time.Time
	cpu     time.Duration // of all, the load included
	written int64         // to the disk
}

func takeUsage(s side, dir string) (u usage, err error) {
	if u.cpu, err = allCPU(s); err != nil {
		return u, err
	}
	u.written, err = diskWritten(dir)
	u.at = time.Now()
	return u, err
}

// monitor sees every answer of a side and how much its processes use.
type monitor struct {
	side     side
	dir      string // on the disk of the stores
	pairSize int

	mu    sync.Mutex
	now   minute
	begin usage     // of the minute
	last  time.Time // a put was answered
}

func newMonitor(s side, dir string, pairSize int) (*monitor, error) {
	begin, err := takeUsage(s, dir)
	return &monitor{side: s, dir: dir, pairSize: pairSize, now: newMinute(), begin: begin, last: begin.at}, err
}

func (m *monitor) answered(begin, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_ = m.now.latency.RecordValue(min(max(1, now.Sub(begin).Microseconds()), longestLatency)) // within its range
	// Answers may overtake each other on their way here.
	if now.After(m.last) {
		m.now.Stall, m.last = max(m.now.Stall, now.Sub(m.last)), now
	}
}

func (m *monitor) diskStalled(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now.Disk += d
	m.now.Sync = max(m.now.Sync, d)
}

func (m *monitor) failed(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now.Failed++
	m.now.Failure = cmp.Or(m.now.Failure, err.Error())
}

// sample looks at the memory of the stores, and whether all are there.
func (m *monitor) sample() error {
	for _, store := range m.side.stores() {
		select {
		case <-store.Ended():
			return fmt.Errorf("%s has ended; its log ends with:\n%s", store.Name, store.Tail(10))
		default:
		}
		memory, err := store.AnonymousMemory()
		if err != nil {
			return err
		}
		m.mu.Lock()
		m.now.Memory = max(m.now.Memory, memory)
		m.mu.Unlock()
	}
	return nil
}

// take ends a minute and begins the next.
func (m *monitor) take() (minute, error) {
	end, err := takeUsage(m.side, m.dir)
	if err != nil {
		return minute{}, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	done := m.now
	done.Stall = max(done.Stall, end.at.Sub(m.last)) // one that goes on counts in both
	done.Seconds = end.at.Sub(m.begin.at).Seconds()
	done.used = usage{cpu: end.cpu - m.begin.cpu, written: end.written - m.begin.written}
	done.finish(m.pairSize)
	m.now, m.begin = newMinute(), end
	return done, nil
}
