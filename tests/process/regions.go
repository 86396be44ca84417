package process

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Region is what a store tells of one of its regions.
type Region struct {
	ID        uint64 `json:"id"`
	Replicas  int    `json:"replicas"`
	Peer      uint64 `json:"peer"`
	Role      string `json:"role"`
	Leads     bool   `json:"leads"`
	Asleep    bool   `json:"asleep"`
	Leader    uint64 `json:"leader"` // a peer; 0: unknown
	Term      uint64 `json:"term"`
	Committed uint64 `json:"committed"`
	Applied   uint64 `json:"applied"`
	First     uint64 `json:"first"` // of the log

	Quarantined string `json:"quarantined"` // why the replica is quarantined

	Members []Peer `json:"members"` // empty if the release does not tell them
}

// Peer is a replica in a region's descriptor.
type Peer struct {
	ID uint64 `json:"peer"`
}

// removed reports whether the replica has applied its own removal.
func (r Region) removed() bool {
	return len(r.Members) > 0 && !slices.Contains(r.Members, Peer{r.Peer})
}

// StoreStatus is what a store tells of itself at /status.
type StoreStatus struct {
	StoreID  uint64            `json:"store_id"`
	Regions  []Region          `json:"regions"`
	Counters map[string]uint64 `json:"counters"`
	Log      struct {
		Bytes uint64 `json:"bytes"` // written
	} `json:"log"`
}

// StoreStatus asks the store for its status.
func (r *Role) StoreStatus(ctx context.Context) (s StoreStatus, err error) {
	return s, r.get(ctx, "/status", &s)
}

// WaitCaughtUp waits until as many replicas of each region as its leader counts have
// applied what it had committed when we began to wait. No test of ours sets disks back, so a
// replica that says that of its own or of others is an error.
func (c *Cluster) WaitCaughtUp(ctx context.Context) error {
	goals := map[uint64]uint64{} // region to index
	mistaken := ""
	err := c.lookAtRegions(ctx, func(r Region) {
		goals[r.ID] = max(goals[r.ID], r.Committed)
		if strings.Contains(r.Quarantined, "older copy") || strings.Contains(r.Quarantined, "others have committed another") {
			mistaken = fmt.Sprintf("region %d: peer %d is quarantined: %s", r.ID, r.Peer, r.Quarantined)
		}
	})
	if err == nil && mistaken != "" {
		err = errors.New(mistaken)
	}
	if err != nil {
		return err
	}
	return c.Stores[0].wait(ctx, "in a cluster that has caught up", func() error {
		done, replicas := map[uint64]int{}, map[uint64]int{}
		err := c.lookAtRegions(ctx, func(r Region) {
			if r.Applied >= goals[r.ID] && !r.removed() {
				done[r.ID]++
			}
			if replicas[r.ID] == 0 || r.Leads {
				replicas[r.ID] = r.Replicas
			}
		})
		for region, goal := range goals { // one that is gone since was merged
			if err == nil && done[region] < replicas[region] {
				err = fmt.Errorf("region %d: %d of %d replicas have applied %d", region, done[region], replicas[region], goal)
			}
		}
		return err
	})
}

// lookAtRegions visits what each store tells of each of its regions.
func (c *Cluster) lookAtRegions(ctx context.Context, visit func(Region)) error {
	for _, s := range c.Stores {
		err := s.wait(ctx, "answering /status", func() error {
			status, err := s.StoreStatus(ctx)
			for _, region := range status.Regions {
				visit(region)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Counters are the stores' counters, added up, with the bytes they wrote to their logs
// and the objects they allocated.
func (c *Cluster) Counters(ctx context.Context) (map[string]uint64, error) {
	total := map[string]uint64{}
	for _, s := range c.Stores {
		if err := s.count(ctx, total); err != nil {
			return nil, err
		}
	}
	return total, nil
}

func (r *Role) count(ctx context.Context, total map[string]uint64) error {
	status, err := r.StoreStatus(ctx)
	if err != nil {
		return err
	}
	for name, n := range status.Counters {
		total[name] += n
	}
	total["log_bytes"] += status.Log.Bytes
	allocated, err := r.Metric(ctx, "go_memstats_mallocs_total")
	total["allocations"] += uint64(allocated)
	return err
}

// Metric returns the value of a series, which is a name with its labels as /metrics prints them.
func (r *Role) Metric(ctx context.Context, series string) (float64, error) {
	var metrics string
	if err := r.get(ctx, "/metrics", &metrics); err != nil {
		return 0, err
	}
	_, after, _ := strings.Cut(metrics, "\n"+series+" ")
	line, _, _ := strings.Cut(after, "\n")
	value, err := strconv.ParseFloat(line, 64)
	if err != nil {
		return 0, fmt.Errorf("GET /metrics: %s is %q", series, line)
	}
	return value, nil
}
