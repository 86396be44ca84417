package testcluster

import (
	"fmt"
	"io"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// An Option changes the cluster that Start makes.
type Option func(*options)

type options struct {
	stores int
	raw    bool
	onDisk bool
	engine Engine
	logs   io.Writer
	life   time.Duration
}

// Stores sets the number of stores; the default is 3. Regions have three replicas, or one on each
// store if there are fewer stores. They begin on the first three stores.
func Stores(n int) Option { return func(o *options) { o.stores = n } }

// Raw makes a cluster of raw keys, which has no transactions.
func Raw() Option { return func(o *options) { o.raw = true } }

// Engine is a storage engine.
type Engine string

// The storage engines.
const (
	Badger Engine = node.Badger
	Pebble Engine = node.Pebble
)

// OnDisk keeps all data in a temporary directory of the test, in the given engine.
func OnDisk(engine Engine) Option { return func(o *options) { o.onDisk, o.engine = true, engine } }

// Logs writes the cluster's log to w, such as t.Output(), also if the test passes. Nothing is
// written after the cluster is closed.
func Logs(w io.Writer) Option { return func(o *options) { o.logs = w } }

// GCLifeTime sets how long a version stays readable after a transaction has replaced or deleted it,
// in the cluster's time. The default is three hours, which [Cluster.Advance] can skip.
func GCLifeTime(life time.Duration) Option { return func(o *options) { o.life = life } }

func newOptions(given []Option) (options, error) {
	o := options{stores: 3, engine: Pebble}
	for _, set := range given {
		set(&o)
	}
	if o.stores < 1 || o.stores > embedded.MaxStores {
		return o, fmt.Errorf("a cluster has 1 to %d stores, not %d", embedded.MaxStores, o.stores)
	}
	return o, nil
}

// adjustScheduler puts the scheduler on the test's network and clock.
func (c *Cluster) adjustScheduler(o *server.Options) {
	o.Host = server.Host{Listen: c.network.ports[Scheduler].listen, Dial: c.network.dialer(Scheduler), Clock: c.clock, NoSync: c.memory != nil}
	// A scheduler that could not end its term in order waits this long at its next start.
	o.Config.TSOSaveInterval = 100 * quantity.Millisecond
	// No other scheduler waits for this lease, so a short one would only end the term whenever a
	// busy machine stalls the test.
	o.Config.Lease = server.MaxLease
	o.Config.Schedule.NoBalancing()
}

// adjustStore puts a store on the test's network, clock and disk.
func (c *Cluster) adjustStore(i int, o *node.Options) {
	m := storeAt(i)
	o.Host = node.Host{Listen: c.network.ports[m].listen, Dial: c.network.dialer(m), Clock: c.clock}
	o.Config.RaftStore.TickInterval /= 2
	o.Config.RaftStore.Lease /= 2
	o.Config.Storage.ReserveSpace = 0
	o.Config.GC.Poll = 200 * quantity.Millisecond
	if c.memory != nil {
		o.Host.FS = c.memory
		o.Config.RaftLog.TargetFileSize = 4 << 20 // segments are filled in advance, and recycled
	}
}

// memoryDisk is a file system in memory that always has room.
type memoryDisk struct{ vfs.FS }

// GetDiskUsage implements vfs.FS.
func (memoryDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	const size = 64 << 30
	return vfs.DiskUsage{TotalBytes: size, AvailBytes: size}, nil
}
