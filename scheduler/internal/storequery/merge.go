package storequery

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// storeCopy is what a store has reported. Its slices are replaced and never changed, so a copy of
// the struct can be read without a lock.
type storeCopy struct {
	store     uint64
	cursor    *inspectpb.Cursor
	threshold time.Duration
	requests  []encoded // oldest first
	missing   string    // why the last call failed
}

// encoded is an inspectpb.SlowRequest with the names of its phases. Most are never shown, so they
// are decoded only on demand.
type encoded struct {
	data   []byte
	phases []string
}

// add appends the requests of a response, and keeps the newest.
func (c *storeCopy) add(r *inspectpb.SlowRequestsResponse) {
	c.cursor, c.threshold, c.missing = r.Cursor, time.Duration(r.ThresholdNanos), ""
	added, phases := newest(r.Requests, inspectpb.Kept), r.Phases
	if len(added) == 0 {
		return
	}
	if n := len(c.requests); n > 0 && slices.Equal(c.requests[n-1].phases, phases) {
		phases = c.requests[n-1].phases // saves memory
	}
	older := newest(c.requests, inspectpb.Kept-len(added))
	c.requests = append(make([]encoded, 0, len(older)+len(added)), older...)
	for _, data := range added {
		c.requests = append(c.requests, encoded{data, phases})
	}
}

func newest[T any](list []T, n int) []T { return list[max(0, len(list)-n):] }

// merge returns the newest requests of some stores that q selects. It reorders copies.
func merge(copies []storeCopy, q admin.SlowQuery) *admin.SlowRequests {
	slices.SortFunc(copies, func(a, b storeCopy) int { return cmp.Compare(a.store, b.store) })
	list := &admin.SlowRequests{Requests: []admin.SlowRequest{}, Missing: []admin.MissingStore{}}
	var readers []*reader
	for _, c := range copies {
		if c.missing != "" {
			list.Missing = append(list.Missing, admin.MissingStore{Store: c.store, Why: c.missing})
		}
		if t := c.threshold.Seconds(); t > 0 {
			list.ThresholdSeconds = min(t, cmp.Or(list.ThresholdSeconds, t))
		}
		if r := (&reader{store: c.store, region: q.Region, unread: c.requests}); r.next() {
			readers = append(readers, r)
		}
	}
	for limit := cmp.Or(q.Limit, admin.MaxSlowLimit); len(readers) > 0 && len(list.Requests) < limit; {
		r := slices.MaxFunc(readers, func(a, b *reader) int { return cmp.Compare(a.request.UnixNanos, b.request.UnixNanos) })
		list.Requests = append(list.Requests, r.show())
		if !r.next() {
			readers = slices.DeleteFunc(readers, func(other *reader) bool { return other == r })
		}
	}
	// A store's requests are not quite in order if they ended together, or if its clock was set back.
	slices.SortStableFunc(list.Requests, func(a, b admin.SlowRequest) int { return b.Time.Compare(a.Time) })
	return list
}

// reader decodes the requests of one store, newest first.
type reader struct {
	store, region uint64 // a region of 0 selects all
	unread        []encoded

	request inspectpb.SlowRequest
	phases  []string
}

// next reads the next selected request, and reports whether there is one. It skips malformed ones.
func (r *reader) next() bool {
	for len(r.unread) > 0 {
		e := r.unread[len(r.unread)-1]
		r.unread, r.phases = r.unread[:len(r.unread)-1], e.phases
		valid := proto.Unmarshal(e.data, &r.request) == nil && len(r.request.PhaseNanos) == len(e.phases)
		if valid && (r.region == 0 || r.region == r.request.RegionId) {
			return true
		}
	}
	return false
}

func (r *reader) show() admin.SlowRequest {
	q := &r.request
	shown := admin.SlowRequest{
		Time: time.Unix(0, q.UnixNanos).UTC(), Store: r.store, Region: q.RegionId, Method: q.Method, Client: q.Address, Error: q.Error,
		Phases: []admin.Phase{},
	}
	if q.Certificate != "" {
		shown.Client += " (" + q.Certificate + ")"
	}
	var total time.Duration
	for i, nanos := range q.PhaseNanos {
		if spent := time.Duration(nanos); spent > 0 {
			shown.Phases = append(shown.Phases, admin.Phase{Name: r.phases[i], Seconds: spent.Seconds()})
			total += spent
		}
	}
	shown.Seconds = total.Seconds()
	return shown
}
