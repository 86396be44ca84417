package access

import (
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// A member remembers up to maxSeen certificates, each for seenFor after its last call.
const (
	maxSeen = 4096
	seenFor = 7 * 24 * time.Hour
)

// seenTable holds the certificates of the clients that have called this member, or that a gateway
// has named to it.
type seenTable struct {
	mu      sync.Mutex
	callers map[keyspace.Caller]visit
}

type visit struct {
	last    time.Time
	streams int // that are open
}

func (v visit) seenAt(now time.Time) time.Time {
	if v.streams > 0 {
		return now
	}
	return v.last
}

// note records a call, and adds streams to the number of the caller's open streams.
func (t *seenTable) note(who keyspace.Caller, now time.Time, streams int) {
	if who.Privileged || who.Serial == "" {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.callers == nil {
		t.callers = make(map[keyspace.Caller]visit)
	}
	t.callers[who] = visit{now, max(t.callers[who].streams+streams, 0)}
	if len(t.callers) <= maxSeen {
		return
	}
	oldest, since := who, now
	for other, v := range t.callers {
		if at := v.seenAt(now); at.Before(since) {
			oldest, since = other, at
		}
	}
	delete(t.callers, oldest)
}

func (t *seenTable) list(now time.Time) (list []accessadmin.SeenCertificate) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for who, v := range t.callers {
		if at := v.seenAt(now); now.Sub(at) < seenFor {
			list = append(list, accessadmin.SeenCertificate{User: who.User, Serial: who.Serial, Time: at.UTC()})
		}
	}
	return list
}
