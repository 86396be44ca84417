package api

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
	"github.com/flotillakv/flotilla/scheduler/internal/gcservice"
)

func showMoment(ts uint64) admin.Moment {
	if ts == 0 {
		return admin.Moment{}
	}
	return admin.Moment{Timestamp: ts, Time: safepoint.Time(ts)}
}

func showHold(h *safepoint.Hold) *admin.Hold {
	if h == nil {
		return nil
	}
	x := &admin.Hold{Kind: string(h.Kind), Name: h.Name, From: h.From, Owner: h.Owner, At: showMoment(h.At), Since: safepoint.Time(h.Since)}
	if h.Expires != safepoint.Never {
		x.Expires = safepoint.Time(h.Expires)
	}
	return x
}

func (h *handler) showGC(r *http.Request, c *gc.Collector) (any, error) {
	s, err := c.Status(r.Context())
	x := &admin.GC{
		Enabled: s.Enabled, Transactional: s.Transactional, LifeTime: s.Life.String(), RunInterval: s.Interval.String(),
		Now: showMoment(s.Now), TxnSafePoint: showMoment(s.Txn), GCSafePoint: showMoment(s.GC), CollectPoint: showMoment(s.CollectPoint()),
		HeldBy: showHold((*safepoint.Hold)(s.Blocker)), Holds: []admin.Hold{},
		Running: s.Running, Failures: s.Failures, Failure: s.Failure, FailingSince: s.FailingSince.UTC(),
	}
	if kept, shortened := gcservice.Shortened(s.Txn, s.Now, s.Life); shortened {
		x.ShortenedTo = kept.String()
	}
	for _, hold := range s.Holds {
		x.Holds = append(x.Holds, *showHold(&hold))
	}
	x.Keyspaces = showKeyspacesGC(&s, c.Keyspaces())
	h.addLocksLeft(x)
	if h.Access != nil {
		h.Access.Port.HideKeys(r.Context(), x)
	}
	return x, err
}

func showKeyspacesGC(s *gc.Status, keyspaces []gc.Keyspace) (list []admin.KeyspaceGC) {
	for _, k := range keyspaces {
		point := max(s.Txn, s.Keyspace(k.ID).At)
		if !k.Shortens() && point == s.Txn {
			continue
		}

		x := admin.KeyspaceGC{
			ID: k.ID, Name: k.Name, LifeTime: min(s.Life, cmp.Or(k.Life, s.Life)).String(),
			FollowCompaction: k.FollowCompaction, SafePoint: showMoment(point),
		}
		if k.Shortens() {
			x.HeldBy = showHold((*safepoint.Hold)(s.KeyspaceBlocker(k.ID, s.Life)))
		}
		list = append(list, x)
	}
	return list
}

// lateHoldWarning names the keyspaces whose safe points have passed a time, or returns "".
func lateHoldWarning(s *safepoint.State, keyspaces []gc.Keyspace, at uint64) string {
	var names []string
	for _, k := range keyspaces {
		if at < s.Keyspace(k.ID).At {
			names = append(names, k.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "reads at the barrier's time may fail in these keyspaces, whose own safe points have passed it: " + strings.Join(names, ", ")
}

// runGC runs a round. If the round itself fails, the response is the state, which says why.
func (h *handler) runGC(r *http.Request, c *gc.Collector) (any, error) {
	events.Record(r.Context(), "gc", "a round of garbage collection is requested") // it goes on if the caller leaves
	err := c.RunRound(r.Context())
	if err != nil && c.Progress().Failure != err.Error() {
		return nil, err
	}
	return h.showGC(r, c)
}

func (h *handler) setHold(r *http.Request, c *gc.Collector) (any, error) {
	var req admin.HoldRequest
	if err := readBody(r, "a hold", &req); err != nil {
		return nil, err
	}
	ttl, err := quantity.ParseDuration(req.TTL)
	if req.TTL == "forever" {
		ttl = safepoint.Forever
	} else if err != nil {
		return nil, badRequest("ttl %q is not a duration such as 24h or 7d, or forever", req.TTL)
	}
	from, _, _ := net.SplitHostPort(r.RemoteAddr) // empty if the address has another form
	var hold safepoint.Hold
	state, err := c.Change(r.Context(), func(s *safepoint.State, now uint64) (err error) {
		hold = safepoint.Hold{Kind: safepoint.Barrier, Name: req.Name, From: from, At: cmp.Or(req.At, now)}
		if err := hold.CheckPromotion(h.promoted()); err != nil {
			return err
		}
		hold, err = s.SetHold(now, hold, ttl)
		return err
	})
	if err == nil {
		events.Record(r.Context(), "gc", "barrier %q is set at %s with the ttl %s", hold.Name, safepoint.Time(hold.At).UTC().Format(time.RFC3339), req.TTL)
	}
	shown := showHold(&hold)
	shown.Warning = lateHoldWarning(&state, c.Keyspaces(), hold.At)
	return shown, err
}

// promoted returns the time of the cluster's last promotion. It is 0 while the catalog is unknown,
// because the stores reject the reads in any case.
func (h *handler) promoted() uint64 {
	if h.CatalogIndex == nil {
		return 0
	}
	x, err := h.CatalogIndex()
	if err != nil {
		return 0
	}
	return x.Standby.Promoted
}

func releaseHold(r *http.Request, c *gc.Collector) (any, error) {
	return release(r, c, r.URL.Query().Get("name"))
}

// release removes a barrier or service safe point, or else a global barrier.
func release(r *http.Request, c *gc.Collector, name string) (*admin.Hold, error) {
	var h *safepoint.Hold
	_, err := c.Change(r.Context(), func(s *safepoint.State, _ uint64) (err error) {
		if h, err = s.Release(safepoint.Barrier, name); h == nil && err == nil {
			h, err = s.Release(safepoint.GlobalBarrier, name)
		}
		return err
	})
	if h == nil && err == nil {
		err = &absent{fmt.Sprintf("hold %q", name)}
	}
	if err == nil {
		events.Record(r.Context(), "gc", "hold %q is released", name)
	}
	return showHold(h), err
}

// serviceSafePoints lists the holds as PD does, with the transaction safe point as that of gc_worker.
func serviceSafePoints(r *http.Request, c *gc.Collector) (any, error) {
	s, err := c.Status(r.Context())
	list := []admin.ServiceSafePoint{{Service: safepoint.Worker, ExpiredAt: math.MaxInt64, SafePoint: s.Txn}}
	for _, h := range s.Holds {
		x := admin.ServiceSafePoint{Service: h.Name, ExpiredAt: math.MaxInt64, SafePoint: h.At}
		if h.Expires != safepoint.Never {
			x.ExpiredAt = safepoint.Time(h.Expires).Unix()
		}
		list = append(list, x)
	}
	return admin.ServiceSafePoints{Services: list, Min: s.Txn, GCSafePoint: s.GC}, err
}

func deleteServiceSafePoint(r *http.Request, c *gc.Collector) (any, error) {
	_, err := release(r, c, r.PathValue("name"))
	return "The service safe point is deleted.", err
}

// withGC returns a route that responds with the result of do, or with 503 if this member does not lead.
func (h *handler) withGC(do func(*http.Request, *gc.Collector) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c := h.GC()
		if c == nil {
			refuse(w, errNotLeading)
			return
		}
		answer(w, func(c *gc.Collector) (any, error) { return do(r, c) }, c)
	}
}
