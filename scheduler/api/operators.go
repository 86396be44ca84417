package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/internal/display"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

// operatorKinds holds the values of ?kind=, which are PD's.
var operatorKinds = map[string]func(operator.Record) bool{
	"admin":   func(o operator.Record) bool { return o.Origin == operator.User },
	"leader":  func(o operator.Record) bool { return o.OnlyLeader },
	"region":  func(o operator.Record) bool { return !o.OnlyLeader },
	"waiting": func(operator.Record) bool { return false }, // an operator starts at once or is rejected
}

// operators lists the running operators, or those of the kinds that ?kind= names.
func (h *handler) operators(w http.ResponseWriter, r *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) {
		kinds := r.URL.Query()["kind"]
		for _, kind := range kinds {
			if operatorKinds[kind] == nil {
				return nil, badRequest("kind %q is not one of %s", kind, namesOf(operatorKinds))
			}
		}
		return display.Operators(slices.DeleteFunc(c.Running(), func(o operator.Record) bool {
			return len(kinds) > 0 && !slices.ContainsFunc(kinds, func(kind string) bool { return operatorKinds[kind](o) })
		})), nil
	})
}

// operatorRecords lists the operators that ended at or after ?from=<Unix seconds>, the newest last.
func (h *handler) operatorRecords(w http.ResponseWriter, r *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) {
		from, err := queryNumber(r, "from", 0)
		return display.Operators(slices.DeleteFunc(c.Ended(), func(o operator.Record) bool { return o.Ended.Unix() < int64(from) })), err
	})
}

// cancelOperators cancels all running operators.
func (h *handler) cancelOperators(w http.ResponseWriter, r *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) {
		running := c.Running()
		for _, o := range running {
			_ = c.Cancel(o.Region) // fails only if the operator has ended meanwhile
		}
		events.Record(r.Context(), "operator", "all operators are canceled (%d)", len(running))
		return "All operators are canceled.", nil
	})
}

// operatorOf shows a region's newest operator.
func (h *handler) operatorOf(w http.ResponseWriter, r *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) {
		id, err := pathID(r)
		if err != nil {
			return nil, err
		}
		found, err := c.Find(id)
		return display.Operator(found), err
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
		events.Record(r.Context(), "operator", "%s of region %d is canceled", cmp.Or(found.Name, "the operator"), id)
		return display.Operator(found), err
	})
}

// addOperator starts the requested operator.
func (h *handler) addOperator(w http.ResponseWriter, r *http.Request) {
	h.withCoordinator(w, func(c *coordinator.Coordinator) (any, error) {
		var req admin.OperatorRequest
		if err := readBody(r, "an operator", &req); err != nil {
			return nil, err
		}
		made, err := startOperator(r.Context(), c, &req)
		if err != nil {
			return nil, err
		}
		if made.Name == "" {
			events.Skip(r.Context())
			return map[string]string{"message": "nothing to do"}, nil
		}
		events.Record(r.Context(), "operator", "%s is started", describeOperator(&req))
		return display.Operator(made), nil
	})
}

// describeOperator describes a request for the audit log, without the keys of a split.
func describeOperator(req *admin.OperatorRequest) string {
	switch req.Name {
	case "transfer-leader":
		return fmt.Sprintf("%s of region %d to store %d", req.Name, req.Region, req.ToStore)
	case "add-peer", "remove-peer":
		return fmt.Sprintf("%s of region %d on store %d", req.Name, req.Region, req.Store)
	case "transfer-peer":
		return fmt.Sprintf("%s of region %d from store %d to store %d", req.Name, req.Region, req.FromStore, req.ToStore)
	case "transfer-region":
		return fmt.Sprintf("%s of region %d to the stores %v", req.Name, req.Region, req.ToStores)
	case "merge-region":
		return fmt.Sprintf("%s of region %d into region %d", req.Name, req.Source, req.Target)
	}
	return fmt.Sprintf("%s of region %d", req.Name, req.Region)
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
	return operator.Record{}, badRequest("unknown operator %q: the operators are transfer-leader, add-peer, remove-peer, "+
		"transfer-peer, transfer-region, merge-region, scatter-region and split-region", req.Name)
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
	keys, err = hexKeys(req.Keys...)
	return pdpb.CheckPolicy(value), keys, err
}
