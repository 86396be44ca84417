//go:build unix

package faults

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/process"
)

// A Target selects the processes that a fault affects.
type Target string

// The targets.
const (
	Sequencer        Target = "the sequencer" // the store that leads the journal
	OneGateway       Target = "one gateway"
	AllGateways      Target = "all gateways"
	AllStores        Target = "all stores"
	LeadingScheduler Target = "the leading scheduler"
	AllSchedulers    Target = "all schedulers"
)

// await returns the processes of a target, after an election if one is in progress.
func (k *Keyspace) await(ctx context.Context, t Target) (roles []*process.Role, err error) {
	ctx, cancel := context.WithTimeout(ctx, takeoverLimit)
	defer cancel()

	err = process.Poll(ctx, 20*time.Millisecond, func() (err error) {
		roles, err = k.find(ctx, t)
		return err
	})
	return roles, err
}

func (k *Keyspace) find(ctx context.Context, t Target) (roles []*process.Role, err error) {
	c := k.Cluster

	var address string
	switch t {
	case AllGateways:
		return c.gateways(), nil
	case AllStores:
		return c.Stores, nil
	case AllSchedulers:
		return c.schedulers(), nil
	case OneGateway:
		return []*process.Role{c.Gateways[c.Random.IntN(len(c.Gateways))].Role}, nil
	case Sequencer:
		roles = c.Stores
		address, err = k.journalLeader(ctx)
	case LeadingScheduler:
		roles = c.schedulers()
		address, err = c.scheduler.LeaderAddr(ctx)
	}
	if err != nil {
		return nil, err
	}

	host, _, _ := net.SplitHostPort(address) // empty after an error
	i := slices.Index(c.Hosts, host)
	if i < 0 {
		return nil, fmt.Errorf("no process has the address %q", address)
	}
	return roles[i : i+1], nil
}

func (c *Cluster) gateways() (roles []*process.Role) {
	for _, g := range c.Gateways {
		roles = append(roles, g.Role)
	}
	return roles
}

func (c *Cluster) schedulers() (roles []*process.Role) {
	for _, m := range c.Members {
		roles = append(roles, m.Role)
	}
	return roles
}

// journalLeader returns the address of the store that leads the region at the end of the journal.
func (k *Keyspace) journalLeader(ctx context.Context) (string, error) {
	space, err := k.Rows.Keyspace(ctx)
	if err != nil {
		return "", err
	}

	end := slices.Concat(space.TxnPrefix, []byte{JournalPrefix, 0xff})
	region, err := k.Cluster.scheduler.GetRegion(ctx, mvcc.EncodeKey(end))
	if err != nil {
		return "", err
	}
	if region == nil || region.Leader == nil {
		return "", errors.New("the journal has no leader")
	}

	store, err := k.Cluster.scheduler.GetStore(ctx, region.Leader.StoreId)
	return store.GetAddress(), err
}
