package access

import (
	"slices"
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

// seenTable holds the certificates of the clients and administrators that have called this member,
// or that a gateway or another member has named to it.
type seenTable struct {
	mu      sync.Mutex
	callers map[keyspace.Caller]visit
}

type visit struct {
	first, last time.Time
	streams     int  // that are open
	called      bool // it has used gRPC or a gateway, which monitoring does not
}

func (v visit) seenAt(now time.Time) time.Time {
	if v.streams > 0 {
		return now
	}
	return v.last
}

// note records a call, and adds streams to the number of the caller's open streams.
func (t *seenTable) note(who keyspace.Caller, now time.Time, streams int) {
	t.add(who, now, visit{first: now, last: now, streams: streams, called: true})
}

// noteRequest records a request to an HTTP port.
func (t *seenTable) noteRequest(who keyspace.Caller, now time.Time) {
	t.add(who, now, visit{first: now, last: now})
}

func (t *seenTable) add(who keyspace.Caller, now time.Time, v visit) {
	if who.Privileged && who.Certificate.Holder == "" || who.Serial == "" {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()

	t.merge(who, v)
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
		if at := v.seenAt(now); now.Sub(at) < seenFor && v.called && !who.Privileged {
			list = append(list, accessadmin.SeenCertificate{User: who.User, Serial: who.Serial, Time: at.UTC(), Token: who.Token})
		}
	}
	return list
}

// merge adds a visit to the caller's earlier ones. REQUIRES: t.mu.
func (t *seenTable) merge(who keyspace.Caller, v visit) {
	if t.callers == nil {
		t.callers = make(map[keyspace.Caller]visit)
	}

	old, known := t.callers[who]
	if known && old.first.Before(v.first) {
		v.first = old.first
	}
	if old.last.After(v.last) {
		v.last = old.last
	}
	v.streams, v.called = max(old.streams+v.streams, 0), v.called || old.called
	t.callers[who] = v
}

// A sighting says between which times a user's certificate was used.
type sighting struct {
	Who   keyspace.Caller `json:"who"`
	First time.Time       `json:"first"`
	Last  time.Time       `json:"last"`
}

// holder returns the name by which the certificate is revoked, or "" for a server's.
func (s sighting) holder() string {
	if s.Who.Certificate.Missing {
		return s.Who.User
	}
	return s.Who.Certificate.Holder
}

// sightings returns the recent certificates of users, in no order.
func (t *seenTable) sightings(now time.Time) []sighting {
	return slices.DeleteFunc(t.recent(now), func(s sighting) bool { return s.holder() == "" })
}

// recent returns all recent certificates and tokens, in no order.
func (t *seenTable) recent(now time.Time) (all []sighting) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for who, v := range t.callers {
		s := sighting{who, v.first, v.seenAt(now)}
		if now.Sub(s.Last) >= seenFor {
			delete(t.callers, who)
		} else {
			all = append(all, s)
		}
	}
	return all
}

// tokenSightings returns the tokens in another member's list, whose sightings have only certificates.
func tokenSightings(list []accessadmin.SeenCertificate) (all []sighting) {
	for _, s := range list {
		if s.Token {
			all = append(all, sighting{keyspace.Caller{User: s.User, Serial: s.Serial, Token: true}, s.Time, s.Time})
		}
	}
	return all
}

// learn adds the sightings of another member, as far as the table has capacity.
func (t *seenTable) learn(all []sighting) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, s := range all {
		if _, known := t.callers[s.Who]; known || len(t.callers) < maxSeen {
			t.merge(s.Who, visit{first: s.First, last: s.Last})
		}
	}
}
