package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/process"
)

// placeLeaders lets the first host lead the journal's region, and the second the schedulers. The
// places decide how many round trips a request takes, and two of three elections end with these
// leaders on different hosts.
func (p *production) placeLeaders(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	return process.Poll(ctx, 50*time.Millisecond, func() error {
		if err := p.placeScheduler(ctx, p.cluster.Hosts[1]); err != nil {
			return err
		}
		return p.placeJournal(ctx, p.cluster.Stores[0])
	})
}

// placeScheduler returns nil only if the host's scheduler leads already.
func (p *production) placeScheduler(ctx context.Context, host string) error {
	members, _, err := p.cluster.Admin().Members(ctx)
	if err != nil {
		return err
	}
	onHost := func(m *admin.Member) bool {
		return m != nil && len(m.ClientURLs) > 0 && strings.Contains(m.ClientURLs[0], host+":")
	}
	if onHost(members.Leader) {
		return nil
	}

	if i := slices.IndexFunc(members.Members, onHost); i >= 0 {
		_, err = p.cluster.Admin().TransferLeader(ctx, members.Members[i].Name)
	}
	return errors.Join(fmt.Errorf("the scheduler of %s does not lead", host), err)
}

// placeJournal returns nil only if the store leads already.
func (p *production) placeJournal(ctx context.Context, store *process.Role) error {
	leader, region, err := p.journalLeader(ctx)
	if err != nil || leader == store {
		return err
	}
	status, err := store.StoreStatus(ctx)
	if err != nil {
		return err
	}

	// This fails while the transfer of an earlier attempt runs.
	_, _, err = p.cluster.Admin().AddOperator(ctx, admin.OperatorRequest{
		Name: "transfer-leader", Region: region.ID, ToStore: status.StoreID,
	})
	return errors.Join(fmt.Errorf("%s does not lead the journal's region", store.Name), err)
}

// attractSequencer serves comparisons with 0.6.0. It writes until the right gateway sequences: the only
// one in use, or else the one beside the journal's leader. Writes would otherwise move the role during a run.
func (p *production) attractSequencer(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()

	want := p.cluster.Gateways[0]
	if p.through == followingHost {
		want = p.cluster.Gateways[len(p.cluster.Gateways)-1]
	}

	l := p.load("put", 4)
	l.duration, l.checks = 200*time.Millisecond, -1
	return process.Poll(ctx, 0, func() error {
		sequencer, err := p.sequencer(ctx)
		if err != nil || sequencer == nil || sequencer == want {
			return err
		}
		_, err = l.measure(ctx, p.ours)
		return errors.Join(fmt.Errorf("the sequencer stays in %s", sequencer.Name), err)
	})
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

// sequencer returns nil unless the gateways of the release sequence.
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
