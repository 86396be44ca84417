package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/process"
)

// printLeaders says which hosts lead. That is left to chance, and decides how many round trips
// between hosts a request takes.
func (p *production) printLeaders(ctx context.Context, w io.Writer) error {
	members, _, err := p.cluster.Admin().Members(ctx)
	if err != nil {
		return err
	}
	scheduler := slices.IndexFunc(p.cluster.Hosts, func(host string) bool {
		return members.Leader != nil && strings.Contains(members.Leader.ClientURLs[0], host+":")
	})
	store, _, err := p.journalLeader(ctx)
	if err != nil {
		return err
	}
	sequencer, err := p.sequencer(ctx)
	if err != nil {
		return err
	}

	name := "no gateway"
	if sequencer != nil {
		name = sequencer.Name
	}
	fmt.Fprintf(w, "scheduler-%d leads, %s leads the journal's region, and %s sequences\n", scheduler+1, store.Name, name)
	return nil
}

// journalLeader returns the leader of the keyspace's last region, which has the end of the journal.
func (p *production) journalLeader(ctx context.Context) (_ *process.Role, none process.Region, _ error) {
	keyspace, err := p.ours.rows.Keyspace(ctx)
	if err != nil {
		return nil, none, err
	}
	region, _, err := p.cluster.Admin().RegionByKey(ctx, mvcc.EncodeKey(slices.Concat(keyspace.TxnPrefix, []byte{0xff})))
	if err != nil {
		return nil, none, err
	}

	for _, store := range p.cluster.Stores {
		status, err := store.StoreStatus(ctx)
		if err != nil {
			return nil, none, err
		}
		for _, replica := range status.Regions {
			if replica.ID == region.ID && replica.Leads {
				return store, replica, nil
			}
		}
	}
	return nil, none, errors.New("the journal's region has no leader")
}

// sequencer returns nil for a release without sequencers.
func (p *production) sequencer(ctx context.Context) (*process.Gateway, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()

	has := func(metric string) error {
		_, err := p.cluster.Gateways[0].Metric(ctx, fmt.Sprintf("flotilla_gateway_etcd_%s{keyspace=%q}", metric, etcdKeyspace))
		return err
	}

	// All metrics of a keyspace are missing until the gateway's first sample.
	if err := process.Poll(ctx, 100*time.Millisecond, func() error { return has("tail_bytes") }); err != nil {
		return nil, err
	}
	if known := has("sequencer") == nil; !known {
		return nil, nil
	}
	return process.Sequencer(ctx, etcdKeyspace, p.cluster.Gateways)
}
