package snap

import (
	"cmp"
	"slices"
	"time"

	"github.com/pkg/errors"
)

// Setback is work that was rejected or has failed a moment ago, and has not been taken up again.
// It explains why a replica waits.
type Setback struct {
	Work   Work   `json:"work"`
	Region uint64 `json:"region"`
	Store  uint64 `json:"store,omitempty"` // the other one, if there is one
	Busy   bool   `json:"busy"`            // this store's limit of concurrency has rejected it
	Why    string `json:"why"`

	at time.Time
}

type setbackKey struct {
	work          Work
	region, store uint64
}

const (
	// setbackLasts is several of the heartbeats after which Raft asks again.
	setbackLasts = 3 * time.Second

	maxSetbacks = 1024
)

// noteSetback records the failure of some work. REQUIRES: m.mu.
func (m *Manager) noteSetback(w Work, region, store uint64, err error) {
	if err == nil || errors.Is(err, ErrCancelled) || errors.Is(err, ErrBuilding) {
		return
	}
	key := setbackKey{w, region, store}
	if _, known := m.setbacks[key]; known || len(m.setbacks) < maxSetbacks {
		var busy *Busy
		own := errors.As(err, &busy) && busy.Work == w
		m.setbacks[key] = Setback{w, region, store, own, err.Error(), m.env.Now()}
	}
	m.opts.Notify()
}

// failed is noteSetback for a caller without the lock.
func (m *Manager) failed(w Work, region, store uint64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.noteSetback(w, region, store, err)
}

// takenUp forgets the setback of work that is under way again.
func (t *transfer) takenUp() {
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	delete(t.m.setbacks, setbackKey{t.work, t.key.Region, t.store})
}

// recentSetbacks drops the old setbacks and returns the others. REQUIRES: m.mu.
func (m *Manager) recentSetbacks(now time.Time) (list []Setback) {
	for key, s := range m.setbacks {
		if now.Sub(s.at) > setbackLasts {
			delete(m.setbacks, key)
		} else {
			list = append(list, s)
		}
	}
	slices.SortFunc(list, func(a, b Setback) int {
		return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.Work, b.Work), cmp.Compare(a.Store, b.Store))
	})
	return list
}
