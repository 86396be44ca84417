package api

import (
	"net/http"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/internal/display"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

const (
	defaultTransfers = 1000
	maxTransfers     = 10_000

	// limitPatience is how long a change of limits waits for the stores to confirm it.
	limitPatience = 2 * time.Second
)

func (h *handler) transfers(w http.ResponseWriter, r *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) {
		limit, err := queryNumber(r, "limit", defaultTransfers)
		if err != nil {
			return nil, err
		}
		if limit < 0 || limit > maxTransfers {
			return nil, badRequest("limit %d is not between 0 (only the total) and %d", limit, maxTransfers)
		}
		return c.Transfers(limit), nil
	})
}

func (h *handler) cancelTransfer(w http.ResponseWriter, r *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) {
		id, err := pathID(r)
		if err != nil {
			return nil, err
		}
		done, err := c.CancelTransfer(r.Context(), id)
		if err != nil {
			return nil, err
		}
		events.Record(r.Context(), "operator", "the transfer of region %d to the stores %v is canceled", id, done.Stores)
		shown := admin.CanceledTransfer{RegionID: id, Stores: done.Stores, Then: done.Then}
		if done.Removal.Name != "" {
			shown.Removal = display.Operator(done.Removal)
		}
		return shown, nil
	})
}

func (h *handler) transferLimits(w http.ResponseWriter, r *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) { return c.TransferLimits(r.Context(), 0), nil })
}

func (h *handler) limitTransfers(w http.ResponseWriter, r *http.Request) {
	h.withBoth(w, func(c *cluster.Cluster, coord *coordinator.Coordinator) (any, error) {
		var req admin.TransferLimitRequest
		if err := readBody(r, `{"bytes_per_second": ..., "at_once": ...}`, &req); err != nil {
			return nil, err
		}
		if req.Store != settings.AllStores {
			if err := checkStore(c.View(), req.Store); err != nil {
				return nil, err
			}
		}
		if err := coord.Change(r.Context(), func(changes *settings.Changes) error { return setTransferLimits(changes, req) }); err != nil {
			return nil, err
		}
		return coord.TransferLimits(r.Context(), limitPatience), nil
	})
}

func setTransferLimits(changes *settings.Changes, req admin.TransferLimitRequest) error {
	limit := settings.TransferLimit{AtOnce: req.AtOnce, BytesPerSecond: req.BytesPerSecond}
	send, receive := req.Direction != "receive", req.Direction != "send"
	switch {
	case send && receive && req.Direction != "":
		return badRequest("direction %.40q is not send or receive", req.Direction)
	case req.Reset == (limit != settings.TransferLimit{}):
		return badRequest("the body needs either reset, or at least one of at_once and bytes_per_second")
	case req.Reset:
		changes.ResetTransfers(req.Store, send, receive)
		return nil
	}
	var limits settings.TransferLimits
	if send {
		limits.Send = limit
	}
	if receive {
		limits.Receive = limit
	}
	return changes.LimitTransfers(req.Store, limits)
}
