package judges

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/process"
)

// A target selects the processes that a fault affects.
type target string

const (
	oneGateway       target = "one gateway"
	allGateways      target = "all gateways"
	leadingStore     target = "the store that leads the journal"
	allStores        target = "all stores"
	leadingScheduler target = "the leading scheduler"
	allSchedulers    target = "all schedulers"
)

type action string

const (
	kill  action = "kill"  // SIGKILL, and a restart
	pause action = "pause" // SIGSTOP, and SIGCONT
)

type fault struct {
	action action
	target target
	length time.Duration
}

func (f fault) String() string { return fmt.Sprintf("%s %s for %v", f.action, f.target, f.length) }

// inject starts a fault, calls started, and ends the fault after its length. It returns when all
// processes serve again.
func (k *keyspace) inject(ctx context.Context, f fault, started func()) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	var victims []*process.Role
	err := process.Poll(ctx, 20*time.Millisecond, func() (err error) {
		victims, err = k.find(ctx, f.target)
		return err
	})
	if err != nil {
		return fmt.Errorf("find %s: %w", f.target, err)
	}

	begin, end := (*process.Role).Kill, (*process.Role).Restart
	if f.action == pause {
		begin, end = (*process.Role).Pause, (*process.Role).Resume
	}
	for _, r := range victims {
		err = errors.Join(err, r.Exited(), begin(r)) // a restart must not hide a crash
	}

	started()
	time.Sleep(f.length) //sleep: the length of the fault

	for _, r := range victims {
		err = errors.Join(err, end(r))
	}
	for _, r := range victims {
		err = errors.Join(err, r.WaitReady(ctx))
	}
	for _, g := range k.gateways {
		err = errors.Join(err, g.WaitEtcd(ctx))
	}
	return err
}

func (k *keyspace) find(ctx context.Context, t target) (roles []*process.Role, err error) {
	c := k.cluster

	var leader string
	switch t {
	case leadingStore:
		leader, err = k.journalLeader(ctx)
	case leadingScheduler:
		leader, err = c.scheduler.LeaderAddr(ctx)
	case oneGateway:
		return []*process.Role{k.gateways[c.random.IntN(len(k.gateways))].Role}, nil
	}
	if err != nil {
		return nil, err
	}

	for _, g := range k.gateways {
		if t == allGateways {
			roles = append(roles, g.Role)
		}
	}
	for _, s := range c.Stores {
		if t == allStores || s.Address == leader {
			roles = append(roles, s)
		}
	}
	for _, m := range c.Members {
		if t == allSchedulers || m.Advertised() == leader {
			roles = append(roles, m.Role)
		}
	}

	if len(roles) == 0 {
		return nil, fmt.Errorf("no process has the address %q", leader)
	}
	return roles, nil
}

// journalLeader returns the address of the store that leads the region at the end of the journal.
func (k *keyspace) journalLeader(ctx context.Context) (string, error) {
	space, err := k.rows.Keyspace(ctx)
	if err != nil {
		return "", err
	}

	end := slices.Concat(space.TxnPrefix, []byte{journalPrefix, 0xff})
	region, err := k.cluster.scheduler.GetRegion(ctx, mvcc.EncodeKey(end))
	if err != nil {
		return "", err
	}
	if region == nil || region.Leader == nil {
		return "", errors.New("the journal has no leader")
	}

	store, err := k.cluster.scheduler.GetStore(ctx, region.Leader.StoreId)
	return store.GetAddress(), err
}
