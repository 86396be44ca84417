package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/tests/process"
)

// metered runs some work, and returns the rate and the cost of its operations.
func metered(ctx context.Context, s side, work func() (ops int64, _ error)) (r result, _ error) {
	before, err := takeMeter(ctx, s)
	if err != nil {
		return r, err
	}
	if r.Ops, err = work(); err != nil {
		return r, err
	}
	if r.Ops == 0 {
		return r, errors.New("nothing was answered")
	}

	// Only our side has counters, so the time that it takes to fetch them must not count.
	var after meter
	if err := after.readClocks(s); err != nil {
		return r, err
	}
	if after.counters, err = s.counters(ctx); err != nil {
		return r, err
	}

	ops := time.Duration(r.Ops)
	r.Rate = float64(r.Ops) / after.at.Sub(before.at).Seconds()
	r.CPU = (after.cpu - before.cpu) / ops
	r.SchedulerCPU = (after.schedulerCPU - before.schedulerCPU) / ops
	r.LoadCPU = (after.loadCPU - before.loadCPU) / ops
	r.StoreCPU = (after.storeCPU - before.storeCPU) / ops
	r.GatewayCPU = (after.gatewayCPU - before.gatewayCPU) / ops
	r.OtherCores = max(0, (after.machineCPU-before.machineCPU-r.CPU*ops).Seconds()/after.at.Sub(before.at).Seconds())
	r.Counters = after.since(before, r.Ops)
	return r, nil
}

// meter is what is read before and after a run.
type meter struct {
	at           time.Time
	cpu          time.Duration // of all processes
	machineCPU   time.Duration
	loadCPU      time.Duration
	storeCPU     time.Duration
	schedulerCPU time.Duration
	gatewayCPU   time.Duration
	counters     map[string]uint64
}

// ourSide is a side that Flotilla serves.
type ourSide interface{ servers() *process.Cluster }

func takeMeter(ctx context.Context, s side) (m meter, err error) {
	if m.counters, err = s.counters(ctx); err != nil {
		return m, err
	}
	err = m.readClocks(s)
	return m, err
}

func (m *meter) readClocks(s side) (err error) {
	if m.storeCPU, err = sumCPU(s.stores()); err != nil {
		return err
	}
	if ours, ok := s.(ourSide); ok {
		if err := m.readRoles(ours.servers()); err != nil {
			return err
		}
	}
	if m.loadCPU, err = ownCPU(); err != nil {
		return err
	}

	m.machineCPU = machineCPU()
	m.cpu, err = allCPU(s)
	m.at = time.Now()
	return err
}

func (m *meter) readRoles(c *process.Cluster) error {
	for _, r := range c.Roles() {
		used, err := r.CPU()
		switch {
		case err != nil:
			return err
		case runsStore(c, r): // flotilla server counts as a store
		case isGateway(c, r):
			m.gatewayCPU += used
		default:
			m.schedulerCPU += used
		}
	}
	return nil
}

// runsStore reports whether the process of a role is also that of a store.
func runsStore(c *process.Cluster, r *process.Role) bool {
	return slices.ContainsFunc(c.Stores, func(store *process.Role) bool { return store.Process == r.Process })
}

func isGateway(c *process.Cluster, r *process.Role) bool {
	return slices.ContainsFunc(c.Gateways, func(g *process.Gateway) bool { return g.Role == r })
}

// since gives the growth of each counter for one operation.
func (m meter) since(before meter, ops int64) map[string]float64 {
	if len(m.counters) == 0 {
		return nil
	}
	per := map[string]float64{}
	for name, n := range m.counters {
		if grown := n - before.counters[name]; grown > 0 {
			per[name] = float64(grown) / float64(ops)
		}
	}
	return per
}
