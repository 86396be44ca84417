package stores

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
)

// options is how a run's cluster is made; the seed draws them.
type options struct {
	machines, replicas, regions, clients int
	config                               raftstore.Config
	newRaft                              peer.NewRaft
	segmentBytes, cacheBytes             int64
	flushBytes                           int
	think, phase                         time.Duration
	readPercent                          int

	// Of the scheduler.
	gap       time.Duration // between two operators, on average
	operators [operatorKinds]bool
	deafness  int // per mille of what it is told and says that is lost
	apart     bool

	fewestVoters int // that an operator leaves a region with; 0: any number

	// applyDelay is how long what is committed waits to be applied, at most.
	applyDelay time.Duration
	deleteOps  int // of a batch of a range deletion or of an install
	chunkBytes int // of a snapshot on its way

	checkGap time.Duration // between two checks of regions, on average
	damaged  bool          // a replica gets a row from nowhere at the end
	sickGap  time.Duration // between two replicas that fall ill, on average; 0: none does

	briefFaults bool // they last for a quarter of the drawn time

	txn       *txnOptions       // nil: the clients use registers
	scheduled *scheduledOptions // nil: the model scheduler decides
}

func drawOptions(r *rand.Rand) options {
	o := options{
		machines:     3 + r.IntN(3),
		replicas:     3,
		regions:      1 + r.IntN(5),
		clients:      2 + r.IntN(4),
		config:       raftstore.DefaultConfig(),
		segmentBytes: int64(16+r.IntN(100)) << 10,
		cacheBytes:   int64(r.IntN(3)*8<<10) - 1,
		flushBytes:   1 << (9 + r.IntN(5)),
		think:        time.Duration(20+r.IntN(200)) * time.Millisecond,
		readPercent:  10 + r.IntN(80),
		gap:          time.Duration(50+r.IntN(1500)) * time.Millisecond,
		applyDelay:   100 * time.Microsecond,
		deleteOps:    1 + r.IntN(8),
		chunkBytes:   64 + r.IntN(1000),
	}
	switch r.IntN(6) {
	case 0:
		o.replicas = o.machines
	case 1:
		o.replicas = 2
	}
	o.apart = o.replicas < o.machines && r.IntN(2) == 0
	if r.IntN(2) == 0 {
		o.phase = time.Duration(500+r.IntN(5000)) * time.Millisecond
	}
	if r.IntN(3) == 0 {
		o.applyDelay = time.Duration(1+r.IntN(300)) * time.Millisecond
	}
	if r.IntN(2) == 0 {
		o.deafness = r.IntN(300)
	}
	for kind := range o.operators {
		o.operators[kind] = r.IntN(4) > 0
	}
	o.drawConfig(r)
	return o
}

func (o *options) drawConfig(r *rand.Rand) {
	c := &o.config
	c.HeartbeatTicks = 1 + r.IntN(5)
	if r.IntN(4) == 0 {
		c.Lease = 0
	}
	c.LogGCInterval = quantity.Duration(1+r.IntN(20)) * 100 * quantity.Millisecond
	c.LogGCEntries = uint64(1 + r.IntN(20))
	c.LogGCMaxEntries = c.LogGCEntries + uint64(r.IntN(20)) // a replica that is further behind needs a snapshot
	c.LogFlushAfter = quantity.Duration(1+r.IntN(5)) * quantity.Second
	c.LogFlushBytes = 1 << 10
	if r.IntN(3) == 0 { // regions outgrow themselves
		c.RegionSplitKeys = uint64(20 + r.IntN(60))
		c.RegionMaxKeys = c.RegionSplitKeys * 3 / 2
		c.SplitCheckInterval = quantity.Duration(2+r.IntN(30)) * 100 * quantity.Millisecond
		c.SplitBatchKeys = 1 + r.IntN(4)
	}
	c.RegionHeartbeatInterval = quantity.Duration(2+r.IntN(20)) * 100 * quantity.Millisecond
	c.StoreHeartbeatInterval = quantity.Second
	c.HibernateAfter = quantity.Duration(r.IntN(3)) * quantity.Duration(1+r.IntN(40)) * 100 * quantity.Millisecond
	c.SleepHeartbeatInterval = 5 * c.RegionHeartbeatInterval
	c.StalePeerAfter = quantity.Duration(1+r.IntN(10)) * quantity.Second
	c.RaftWorkers, c.ApplyWorkers = 1+r.IntN(2), 1+r.IntN(2)
	if c.HibernateAfter = 0; r.IntN(4) > 0 {
		c.HibernateAfter = quantity.Duration(1+r.IntN(30)) * 100 * quantity.Millisecond
	}
	c.SleepHeartbeatInterval = quantity.Duration(1+r.IntN(6)) * quantity.Second // this scheduler speaks to regions that report, and to no others
}

func (o options) String() string {
	type plain options
	more := ""
	if o.txn != nil {
		t := *o.txn
		t.watches, t.deadlines = nil, nil
		more, o.txn = fmt.Sprintf(" %+v %+v %+v", t, o.txn.watches, o.txn.deadlines), nil
	}
	if o.scheduled != nil {
		more, o.scheduled = fmt.Sprintf(" %+v", *o.scheduled), nil
	}
	return fmt.Sprintf("%+v%s", plain(o), more)
}
