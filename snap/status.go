package snap

import (
	"cmp"
	"slices"
	"time"
)

// Status lists a Manager's files and work, for people and for heartbeats.
type Status struct {
	Transfers []Transfer   `json:"transfers"` // in the order they began
	Files     []FileStatus `json:"files"`     // by region and index
	Limits    Limits       `json:"limits"`
	Partials  int          `json:"partials"` // partial files, under way or waiting

	Setbacks    []Setback `json:"setbacks,omitempty"` // by region
	ReceiveRate float64   `json:"receive_rate"`       // bytes a second, lately, also of receives that have ended
}

// Transfer is a piece of work under way.
type Transfer struct {
	ID       uint64        `json:"id"` // for Cancel
	Work     Work          `json:"work"`
	Key      Key           `json:"key"`
	Store    uint64        `json:"store,omitempty"` // the other one, if there is one
	Bytes    int64         `json:"bytes"`           // done so far
	Total    int64         `json:"total"`           // while building an estimate, 0 if there is none
	Rate     float64       `json:"rate"`            // bytes a second, lately
	ETA      time.Duration `json:"eta"`             // at that rate; 0: unknown
	Attempts int           `json:"attempts"`        // streams so far
	Began    time.Time     `json:"began"`
}

// FileStatus is a complete file.
type FileStatus struct {
	Name     string    `json:"name"`
	Key      Key       `json:"key"`
	Received bool      `json:"received"`
	Bytes    int64     `json:"bytes"`
	Rows     uint64    `json:"rows"`
	Users    int       `json:"users"`
	Made     time.Time `json:"made"`
}

// Status returns a copy of the status. It is cheap enough to be called every second.
func (m *Manager) Status() Status {
	now := m.env.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	s := Status{Limits: m.limits, Partials: len(m.partial), Setbacks: m.recentSetbacks(now), ReceiveRate: m.intake.perSecond(now)}
	for _, t := range m.transfers {
		s.Transfers = append(s.Transfers, t.view(now))
	}
	for _, files := range m.built {
		for _, f := range files {
			s.Files = append(s.Files, f.view())
		}
	}
	for _, f := range m.received {
		s.Files = append(s.Files, f.view())
	}
	slices.SortFunc(s.Transfers, func(a, b Transfer) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(s.Files, func(a, b FileStatus) int {
		return cmp.Or(cmp.Compare(a.Key.Region, b.Key.Region), cmp.Compare(a.Key.Index, b.Key.Index), cmp.Compare(a.Name, b.Name))
	})
	return s
}

// Active returns how many pieces of one kind of work are under way, for a store's heartbeat.
func (m *Manager) Active(w Work) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.active[w]
}

func (t *transfer) view(now time.Time) Transfer {
	t.mu.Lock()
	defer t.mu.Unlock()
	v := Transfer{
		ID: t.id, Work: t.work, Key: t.key, Store: t.store,
		Bytes: t.done + t.paced, Total: t.total, Rate: t.rate.perSecond(now), Attempts: t.attempts, Began: t.started,
	}
	if left := t.total - v.Bytes; left > 0 && v.Rate >= 1 {
		v.ETA = time.Duration(float64(left) / v.Rate * float64(time.Second))
	}
	return v
}

func (f *file) view() FileStatus {
	return FileStatus{
		Name: f.name, Key: f.header.Key, Received: f.kind == receivedFile,
		Bytes: f.manifest.Bytes, Rows: f.manifest.Rows(), Users: f.users, Made: f.made,
	}
}
