package snap

import "github.com/pkg/errors"

// Work is a kind of work on snapshots.
type Work uint8

// The kinds of work, each with limits of its own.
const (
	Building Work = iota
	Sending
	Receiving
	Ingesting
	works = iota
)

// String returns the name in metrics, logs and views.
func (w Work) String() string {
	return [...]string{"building", "sending", "receiving", "ingesting"}[w]
}

// MarshalText names the work in JSON.
func (w Work) MarshalText() ([]byte, error) { return []byte(w.String()), nil }

// Limit of one kind of work.
type Limit struct {
	// AtOnce bounds the concurrency. With 0, running work continues and no new work starts.
	AtOnce int `json:"at_once"`
	// BytesPerSecond of all of them together; 0 is no limit.
	BytesPerSecond int64 `json:"bytes_per_second"`
}

// Limits of all kinds of work. They may be changed at any time (SetLimits).
type Limits struct {
	Build   Limit `json:"build"`
	Send    Limit `json:"send"`
	Receive Limit `json:"receive"`
	Ingest  Limit `json:"ingest"`
}

// DefaultLimits let two snapshots be built at a time, since each keeps a core
// busy, and leave the speed to the disks and the network.
func DefaultLimits() Limits {
	return Limits{
		Build:   Limit{AtOnce: 2},
		Send:    Limit{AtOnce: 8},
		Receive: Limit{AtOnce: 8},
		Ingest:  Limit{AtOnce: 2},
	}
}

// Validate rejects negative limits.
func (l Limits) Validate() error {
	for w := range Work(works) {
		if of := l.of(w); of.AtOnce < 0 || of.BytesPerSecond < 0 {
			return errors.Errorf("snap: limits of %s (%d at once, %d bytes/s) must not be negative",
				w, of.AtOnce, of.BytesPerSecond)
		}
	}
	return nil
}

func (l Limits) of(w Work) Limit {
	return [...]Limit{Building: l.Build, Sending: l.Send, Receiving: l.Receive, Ingesting: l.Ingest}[w]
}
