package api

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/recovery"
)

// maxBodyBytes limits a request.
const maxBodyBytes = 1 << 20

func showOperator(r operator.Record) *admin.Operator {
	x := &admin.Operator{
		RegionID: r.Region, WithID: r.Also, Name: r.Name, Origin: r.Origin.String(), Status: r.Status.String(),
		Steps: []admin.Step{}, Began: r.Began.UTC(), EndReason: r.End, Hitch: r.Hitch, Then: r.Then,
	}
	for i, s := range r.Steps {
		x.Steps = append(x.Steps, admin.Step{Step: s, Done: i < r.At})
	}
	if !r.Ended.IsZero() {
		ended := r.Ended.UTC()
		x.Ended = &ended
	}
	return x
}

func showOperators(list []operator.Record) []*admin.Operator {
	shown := []*admin.Operator{}
	for _, r := range list {
		shown = append(shown, showOperator(r))
	}
	return shown
}

// operators lists the running operators.
func (h *handler) operators(w http.ResponseWriter, _ *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) { return showOperators(c.Running()), nil })
}

// operatorRecords lists the ended operators, the newest last.
func (h *handler) operatorRecords(w http.ResponseWriter, _ *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) { return showOperators(c.Ended()), nil })
}

// operatorOf shows a region's newest operator.
func (h *handler) operatorOf(w http.ResponseWriter, r *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) {
		id, err := pathID(r)
		if err != nil {
			return nil, err
		}
		found, err := c.Find(id)
		return showOperator(found), err
	})
}

// cancelOperator cancels a region's operator.
func (h *handler) cancelOperator(w http.ResponseWriter, r *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) {
		id, err := pathID(r)
		if err != nil {
			return nil, err
		}
		if err := c.Cancel(id); err != nil {
			return nil, err
		}
		found, err := c.Find(id)
		return showOperator(found), err
	})
}

// addOperator starts the requested operator.
func (h *handler) addOperator(w http.ResponseWriter, r *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) {
		d := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBodyBytes))
		d.DisallowUnknownFields()
		var req admin.OperatorRequest
		if err := d.Decode(&req); err != nil {
			return nil, badRequest("the body is not an operator: %v", err)
		}
		made, err := startOperator(r.Context(), c, &req)
		if err != nil {
			return nil, err
		}
		if made.Name == "" {
			return map[string]string{"message": "nothing to do"}, nil
		}
		return showOperator(made), nil
	})
}

func startOperator(ctx context.Context, c *coordinator.Coordinator, req *admin.OperatorRequest) (operator.Record, error) {
	switch req.Name {
	case "transfer-leader":
		return c.TransferLeader(req.Region, req.ToStore)
	case "add-peer":
		return c.AddPeer(ctx, req.Region, req.Store)
	case "remove-peer":
		return c.RemovePeer(ctx, req.Region, req.Store)
	case "transfer-peer":
		return c.TransferPeer(ctx, req.Region, req.FromStore, req.ToStore)
	case "transfer-region":
		return c.TransferRegion(ctx, req.Region, req.ToStores)
	case "merge-region":
		return c.Merge(ctx, req.Source, req.Target)
	case "scatter-region":
		if _, err := c.Scatter(ctx, []uint64{req.Region}); err != nil {
			return operator.Record{}, err
		}
		found, err := c.Find(req.Region)
		if err != nil || found.Name != req.Name {
			return operator.Record{}, nil // the region need not move
		}
		return found, nil
	case "split-region":
		policy, keys, err := parseSplit(req)
		if err != nil {
			return operator.Record{}, err
		}
		return c.Split(req.Region, policy, keys)
	}
	return operator.Record{}, badRequest("unknown operator %q", req.Name)
}

func parseSplit(req *admin.OperatorRequest) (policy pdpb.CheckPolicy, keys [][]byte, err error) {
	text := req.Policy
	if text == "" {
		text = "approximate"
		if len(req.Keys) > 0 {
			text = "usekey"
		}
	}
	value, ok := pdpb.CheckPolicy_value[strings.ToUpper(text)]
	if !ok {
		return 0, nil, badRequest("policy %q is not scan, approximate or usekey", req.Policy)
	}
	for _, k := range req.Keys {
		key, err := hex.DecodeString(k)
		if err != nil {
			return 0, nil, badRequest("a key is not hexadecimal")
		}
		keys = append(keys, key)
	}
	return pdpb.CheckPolicy(value), keys, nil
}

// withCoordinator responds with the result of do, or with 503 if this member does not lead.
func (h *handler) withCoordinator(w http.ResponseWriter, do func(*coordinator.Coordinator) (any, error)) {
	c := h.Coordinator()
	if c == nil {
		refuse(w, errNotLeading)
		return
	}
	answer(w, do, c)
}

func answer[C any](w http.ResponseWriter, do func(C) (any, error), c C) {
	shown, err := do(c)
	if err != nil {
		reply(w, statusOf(err), admin.Error{Message: err.Error()})
		return
	}
	reply(w, http.StatusOK, shown)
}

// bad is a malformed request.
type bad struct{ why string }

func (e *bad) Error() string { return e.why }

// absent means that the requested object does not exist.
type absent struct{ what string }

func (e *absent) Error() string { return e.what + ": not found" }

func badRequest(format string, args ...any) error { return &bad{fmt.Sprintf(format, args...)} }

// statusOf returns the HTTP status for an error.
func statusOf(err error) int {
	var (
		unread     *bad
		nothing    *absent
		noRegion   *coordinator.RegionNotFound
		noOperator *operator.NotFound
		noStore    *cluster.StoreNotFound
		impossible *operator.Impossible
		busy       *operator.Busy
		limited    *operator.Limited
		notFit     *placement.NotFit
		badStore   *cluster.BadStore
		removed    *cluster.StoreRemoved
		refused    *recovery.Refused
		notSafe    *safepoint.Refused
	)
	switch {
	case errors.As(err, &unread), errors.As(err, &notSafe) && notSafe.Cause == safepoint.Invalid:
		return http.StatusBadRequest
	case errors.As(err, &noRegion), errors.As(err, &noOperator), errors.As(err, &noStore), errors.As(err, &nothing):
		return http.StatusNotFound
	case errors.As(err, &impossible), errors.As(err, &busy), errors.As(err, &limited), errors.As(err, &notFit),
		errors.As(err, &badStore), errors.As(err, &removed), errors.As(err, &refused), notSafe != nil:
		return http.StatusConflict
	}
	return http.StatusServiceUnavailable
}
