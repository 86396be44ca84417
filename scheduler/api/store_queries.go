package api

import (
	"net/http"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/storequery"
)

// slowRequests responds with the stores' slow requests.
func (h *handler) slowRequests(w http.ResponseWriter, r *http.Request) {
	c, slow := h.Cluster(), optional(h.Slow)
	if c == nil || slow == nil {
		refuse(w, errNotLeading)
		return
	}
	q, err := parseSlowQuery(r)
	if err == nil && q.Store != 0 {
		_, err = c.Store(q.Store)
	}
	if err != nil {
		fail(w, err)
		return
	}
	replyCompact(w, slow.List(q))
}

func parseSlowQuery(r *http.Request) (q admin.SlowQuery, err error) {
	if q.Limit, err = queryNumber(r, "limit", admin.MaxSlowLimit); err != nil {
		return q, err
	}
	if q.Limit < 1 || q.Limit > admin.MaxSlowLimit {
		return q, badRequest("limit %d is not between 1 and %d", q.Limit, admin.MaxSlowLimit)
	}
	if q.Store, err = optionalID(r, "store"); err != nil {
		return q, err
	}
	q.Region, err = optionalID(r, "region")
	return q, err
}

func (h *handler) regionRaft(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		found, err := pathRegion(r, c)
		if err != nil {
			return nil, err
		}
		pool := optional(h.StoreCalls)
		if pool == nil {
			return nil, errNotLeading
		}
		return storequery.Raft(r.Context(), pool, c.ID(), found.Meta), nil
	})
}

func (h *handler) lockWaits(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		pool := optional(h.StoreCalls)
		if pool == nil {
			return nil, errNotLeading
		}
		return storequery.LockWaits(r.Context(), pool, c.RegionAt), nil
	})
}

// optional calls a function of Options that may be nil.
func optional[T any](get func() *T) *T {
	if get == nil {
		return nil
	}
	return get()
}
