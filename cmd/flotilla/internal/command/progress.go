package command

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/quantity"
)

// Progress shows on standard error how far a long command has come: as a bar on a terminal, and
// otherwise as a line of text or JSON every five seconds. It is safe for concurrent use.
type Progress struct {
	con      *Console
	json     bool
	terminal bool
	stop     chan struct{}
	stopped  chan struct{}

	mu    sync.Mutex
	step  step
	drawn bool // the terminal's last line is a bar
}

// step is the state of one part of a command.
type step struct {
	Name    string  `json:"step"`
	Keys    uint64  `json:"keys"`
	Bytes   uint64  `json:"bytes"`
	Total   uint64  `json:"total_bytes,omitempty"`
	Rate    float64 `json:"bytes_per_second"`
	Left    float64 `json:"seconds_left,omitempty"`
	Stalled float64 `json:"seconds_stalled,omitempty"`

	began   time.Time
	moved   time.Time // the last call of Set
	initial uint64    // the bytes of an earlier run
}

// StartProgress begins to show progress. The caller must call Stop.
func (con *Console) StartProgress(f *Format) *Progress {
	p := &Progress{con: con, json: f.JSON(), stop: make(chan struct{}), stopped: make(chan struct{})}
	interval := 5 * time.Second
	if p.terminal = !p.json && con.terminal != nil && os.Getenv("TERM") != "dumb"; p.terminal {
		interval = 200 * time.Millisecond
	}
	go func() {
		defer close(p.stopped)
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for {
			select {
			case now := <-tick.C:
				p.show(now)
			case <-p.stop:
				return
			}
		}
	}()
	return p
}

// Set records the state of a step, whose name is a word such as "loading". The total is 0 if it is
// unknown. The rate counts from the first call for the step.
func (p *Progress) Set(name string, keys, bytes, total uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if name != p.step.Name {
		p.step = step{Name: name, began: time.Now(), initial: bytes}
	}
	p.step.Keys, p.step.Bytes, p.step.Total, p.step.moved = keys, bytes, total, time.Now()
}

// Notef is like [Console.Notef], and keeps the remark apart from the bar.
func (p *Progress) Notef(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.erase()
	p.con.Notef(format, args...)
}

// EndStep removes the bar, and calls show, which may print. Nothing is drawn until the next Set.
func (p *Progress) EndStep(show func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.erase()
	p.step = step{}
	show()
}

// Stop removes the bar.
func (p *Progress) Stop() {
	close(p.stop)
	<-p.stopped
	p.erase()
}

func (p *Progress) erase() {
	if p.drawn {
		fmt.Fprint(p.con.terminal, "\r\x1b[K")
		p.drawn = false
	}
}

func (p *Progress) show(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch s := p.step.at(now); {
	case s.Name == "":
	case p.json:
		_ = json.NewEncoder(p.con.Err).Encode(s) // progress is not worth an error
	case p.terminal: // without line wrapping, so that a narrow terminal cuts the line
		fmt.Fprintf(p.con.terminal, "\r\x1b[?7l%s %s%s\x1b[K\x1b[?7h", s.Name, s.bar(), s.figures())
		p.drawn = true
	default:
		p.con.Notef("%s: %s", s.Name, s.figures())
	}
}

// at returns the step with its rate and the time left.
func (s step) at(now time.Time) step {
	if took := now.Sub(s.began).Seconds(); took > 0 && s.Bytes > s.initial {
		s.Rate = float64(s.Bytes-s.initial) / took
	}
	if stalled := now.Sub(s.moved); stalled > 15*time.Second {
		s.Stalled = stalled.Seconds()
	} else if s.Total > s.Bytes && s.Rate > 0 {
		s.Left = float64(s.Total-s.Bytes) / s.Rate
	}
	return s
}

// share returns the part that is done, in units of 1/whole.
func (s step) share(whole int) int {
	return int(float64(whole) * min(float64(s.Bytes)/float64(s.Total), 1))
}

func (s step) bar() string {
	const width = 16
	if s.Total == 0 {
		return ""
	}
	return "[" + strings.Repeat("#", s.share(width)) + strings.Repeat("-", width-s.share(width)) + "] "
}

func (s step) figures() string {
	text := fmt.Sprintf("%s, %s, %s/s", Count(int(s.Keys), "key"), quantity.Size(s.Bytes).Rounded(), quantity.Size(s.Rate).Rounded())
	if s.Total > 0 {
		text = fmt.Sprintf("%d %%, %s", s.share(100), text)
	}
	if s.Stalled > 0 {
		text += fmt.Sprintf(", no progress for %v", time.Duration(s.Stalled)*time.Second)
	}
	if s.Left > 0 {
		text += fmt.Sprintf(", %v left", time.Duration(min(s.Left, 1e9)+1)*time.Second)
	}
	return text
}
