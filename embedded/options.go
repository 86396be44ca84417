package embedded

import (
	"cmp"
	"fmt"
	"log/slog"
	"time"

	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// MaxStores is the largest number of stores. With more, their fixed ports would overlap.
const MaxStores = storeStatusPort - storePort

// schedulerMemory is one scheduler's share of the process's memory.
const schedulerMemory = 128 << 20

// Options configures a cluster. Only Dir is required.
type Options struct {
	// Dir is the cluster's directory. Start creates it if necessary.
	Dir string

	// Stores is the number of stores. The default is the number that Dir holds, or 3 for a new
	// cluster. Regions have three replicas, or one on each store if there are fewer stores.
	Stores int

	// Schedulers is the number of schedulers, at most seven. The default is the number that Dir
	// holds, or 1. Several require FixedPorts, and keep the PortOffset of their first start.
	Schedulers int

	// Engine is "pebble" or "badger". The default is the engine that Dir was created with, or pebble
	// for a new cluster.
	Engine string

	// GCLifeTime is how long a version stays readable after a transaction has replaced or deleted
	// it. The default is three hours, and the minimum 100 milliseconds.
	GCLifeTime time.Duration

	// FixedPorts selects the standard ports plus PortOffset: 2379 and 2381 (status) for the
	// scheduler, and consecutive ports from 20160 and 20180 (status) for the stores. Several
	// schedulers take three consecutive ports each, from 2379. By default
	// the operating system chooses free ports at each start. Prefer fixed ports for a cluster
	// that is reopened: Start recognizes a store whose directory is missing only by its address.
	FixedPorts bool
	PortOffset int

	// Logger receives the logs of the whole cluster. By default they are discarded.
	Logger *slog.Logger

	// LogLevel is Logger's level. If it is set, POST /config can change it, and Close raises it
	// to Error, because the stores warn about losing each other while they stop.
	LogLevel *slog.LevelVar

	// AdjustScheduler and AdjustStore, if set, change the options of each scheduler and of store i,
	// counted from 0. They may be called several times for one start, and must do nothing else.
	AdjustScheduler func(*server.Options)
	AdjustStore     func(i int, o *node.Options)

	// The remaining fields are for Flotilla's own commands and its course.
	GitHash string       // the revision that the stores report to the scheduler
	Release string       // the release that the stores and schedulers report
	NewRaft peer.NewRaft // creates the Raft of each replica; nil means raft.New
}

// BadOption is returned for an option with an invalid value.
type BadOption struct {
	Option  string // "stores", "schedulers", "port-offset", "gc-life-time" or "engine"
	Problem string
}

func (e *BadOption) Error() string { return e.Option + " " + e.Problem }

// Validate returns a *BadOption if a value is invalid, and a *BadDir if Dir is set and its
// contents conflict with the options. It changes nothing. Start calls it too.
func (o Options) Validate() error {
	o = o.withDefaults()
	switch {
	case o.Stores < 1 || o.Stores > MaxStores:
		return &BadOption{"stores", fmt.Sprintf("%d is not between 1 and %d", o.Stores, MaxStores)}
	case o.Schedulers < 1 || o.Schedulers > server.MaxMembers:
		return &BadOption{"schedulers", fmt.Sprintf("%d is not between 1 and %d", o.Schedulers, server.MaxMembers)}
	case o.Schedulers > 1 && !o.FixedPorts:
		return &BadOption{"schedulers", "above 1 requires FixedPorts"}
	case o.PortOffset < 0 || o.PortOffset > maxPortOffset:
		return &BadOption{"port-offset", fmt.Sprintf("%d is not between 0 and %d", o.PortOffset, maxPortOffset)}
	case o.PortOffset != 0 && !o.FixedPorts:
		return &BadOption{"port-offset", "requires FixedPorts"}
	case o.GCLifeTime != 0 && (o.GCLifeTime < server.MinGCLifeTime || o.GCLifeTime > server.MaxGCLifeTime):
		return &BadOption{"gc-life-time", fmt.Sprintf("%v is not between %v and %v", o.GCLifeTime, server.MinGCLifeTime, server.MaxGCLifeTime)}
	case o.Engine != "" && o.Engine != node.Badger && o.Engine != node.Pebble:
		return &BadOption{"engine", fmt.Sprintf("%q is not %s or %s", o.Engine, node.Badger, node.Pebble)}
	case o.Dir == "":
		return nil
	}
	return o.checkDir()
}

// MemoryLimit returns the memory that the whole cluster is sized for. A program that runs nothing
// else can pass it to debug.SetMemoryLimit.
func (o Options) MemoryLimit() quantity.Size {
	o = o.withDefaults()
	return quantity.Size(o.Stores)*o.store(0).Config.Storage.MemoryLimit + quantity.Size(o.Schedulers)*schedulerMemory
}

func (o Options) withDefaults() Options {
	o.Stores = cmp.Or(o.Stores, storesIn(o.Dir), 3)
	o.Schedulers = cmp.Or(o.Schedulers, schedulersIn(o.Dir), 1)
	return o
}

// scheduler returns the options of scheduler i, which listens on addr.
func (o Options) scheduler(i int, addr string) server.Options {
	c := server.DefaultConfig()
	c.Name, c.DataDir = schedulerName(i), schedulerDir(o.Dir, i)
	c.ClientURLs = "http://" + addr
	c.StatusAddr = o.addr(schedulerStatusPort + i*schedulerPorts)
	if o.Schedulers > 1 {
		c.PeerURLs = "http://" + o.addr(schedulerPeerPort+i*schedulerPorts)
		// The schedulers stop together, so the last leader has no majority to release its timestamps,
		// and the next start waits for them.
		c.TSOSaveInterval = quantity.Duration(time.Second)
	}
	if i > 0 {
		c.Join = "http://" + o.addr(schedulerPort)
	}
	c.Replication.MaxReplicas = uint64(min(3, o.Stores))
	if o.GCLifeTime != 0 {
		c.GC.SetLifeTime(o.GCLifeTime)
	}
	s := server.Options{Config: c, Logger: o.Logger, LogLevel: o.LogLevel, Release: o.Release}
	if o.AdjustScheduler != nil {
		o.AdjustScheduler(&s)
	}
	return s
}

// store returns the options of store i, except for the scheduler's address.
func (o Options) store(i int) node.Options {
	c := node.DefaultConfig()
	c.Storage.DataDir = storeDir(o.Dir, i)
	// A store that is added to a cluster gets the engine of the first.
	c.Storage.Engine = cmp.Or(o.Engine, node.EngineOf(c.Storage.DataDir), node.EngineOf(storeDir(o.Dir, 0)))
	c.Server.Addr = o.addr(storePort + i)
	c.Server.StatusAddr = o.addr(storeStatusPort + i)
	c.Storage.MemoryLimit = node.DefaultMemoryLimit(&c, o.Stores)
	if o.GCLifeTime != 0 {
		c.GC.Poll = min(c.GC.Poll, quantity.Duration(o.GCLifeTime/2))
	}
	s := node.Options{Config: c, Logger: o.Logger, LogLevel: o.LogLevel, GitHash: o.GitHash, Release: o.Release, NewRaft: o.NewRaft}
	if o.AdjustStore != nil {
		o.AdjustStore(i, &s)
	}
	return s
}
