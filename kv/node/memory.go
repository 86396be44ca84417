package node

import (
	"fmt"
	"math"
	"strings"

	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/internal/machine"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/quantity"
)

// shares divides a store's memory among its components, in bytes.
type shares struct {
	memtable int64 // a third of the total for memtables
	cache    int64 // of the engine
	logCache int64 // entries of the Raft log
	peer     int64 // writes that wait in one region
	writes   int64 // writes that wait in the store
	messages int64 // entries that wait, from other stores
	requests int64 // that are received or in service
	answers  int64 // large ones that are being made or sent
	locks    int64 // of transactions
	spare    int64 // what all of them leave
	loan     int64 // of spare, which the cache uses while the heap has room
}

const mib = 1 << 20

// divide gives each component its minimum and a part of the rest of the limit, up to its
// maximum. Configured sizes stay. least is the smallest limit that works.
func divide(limit int64, engine string, c *Config) (s shares, least int64) {
	entries := max(16*mib, 2*int64(c.RaftStore.EntryMaxBytes)) // the minimum of a queue of entries
	memtable, memtables, cache := int64(16*mib), int64(3), int64(8*mib)
	if engine == Badger { // its largest batch is a part of a memtable, it sets aside a third more, and maps its tables
		memtable, memtables, cache = 64*mib, 4, 0
	}
	owners := []struct {
		share      *int64
		set        quantity.Size
		need, most int64
		times      int64 // copies in memory
		part       int64 // of the rest, in percent
	}{
		{&s.memtable, c.Storage.MemtableSize, memtable, 64 * mib, memtables, 20},
		{&s.cache, c.Storage.CacheSize, cache, 4 * cache, 1, 3},
		{&s.logCache, c.RaftLog.CacheSize, 8 * mib, 32 * mib, 1, 3},
		// Each stage holds a write twice: a request and its stored form, a command and its log entry, an
		// entry and its record.
		{&s.requests, 0, 16 * mib, 256 * mib, 2, 12},
		{&s.writes, c.RaftStore.StorePendingBytes, entries, 256 * mib, 2, 12},
		{&s.messages, 0, entries, 256 * mib, 2, 12},
		{&s.answers, 0, 64 * mib, 256 * mib, 1, 10},
		{&s.locks, 0, 8 * mib, 200 * mib, 1, 3},
	}
	least = processBytes
	for _, o := range owners {
		if *o.share = o.need; o.set > 0 {
			*o.share = int64(o.set)
		}
		least += o.times * *o.share
	}
	s.spare = limit - processBytes
	for _, o := range owners {
		if left := limit - least; o.set == 0 && left > 0 {
			*o.share = max(o.need, min(o.most, o.need+left*o.part/100/o.times)/mib*mib)
		}
		s.spare -= o.times * *o.share
	}
	if engine == Pebble && c.Storage.CacheSize == 0 {
		s.loan = cacheLoan(s.spare)
	}
	if s.peer = int64(c.RaftStore.PeerPendingBytes); s.peer == 0 {
		s.peer = min(s.writes, max(entries, 64*mib))
	}
	return s, least
}

// processBytes is the memory of a store without data and load.
const processBytes = 48 * mib

// engine returns the engine of the store's directory, or the one that a new directory gets.
func (c *Config) engine() string {
	return chooseEngine(EngineOf(c.Storage.DataDir), c.Storage.Engine)
}

// DefaultMemoryLimit returns the limit of each of so many stores on this machine: together they
// get a quarter of its memory, or of that of the cgroup.
func DefaultMemoryLimit(c *Config, stores int) quantity.Size {
	_, least := divide(0, c.engine(), c)
	return quantity.Size(max(machine.Memory()/4/int64(stores), least+mib-1) / mib * mib)
}

// InForce returns the configuration with all derived sizes filled in.
func (c Config) InForce() Config {
	c.settle()
	return c
}

// settle fills in the derived sizes, and returns how the memory is divided.
func (c *Config) settle() shares {
	c.Regions = c.Regions.inForce()
	if c.Storage.MemoryLimit == 0 {
		c.Storage.MemoryLimit = DefaultMemoryLimit(c, 1)
	}
	s := c.shares()
	c.Storage.MemtableSize, c.Storage.CacheSize = quantity.Size(s.memtable), quantity.Size(s.cache)
	c.RaftLog.CacheSize = quantity.Size(s.logCache)
	c.RaftStore.PeerPendingBytes, c.RaftStore.StorePendingBytes = quantity.Size(s.peer), quantity.Size(s.writes)
	return s
}

func (c *Config) shares() shares {
	s, _ := divide(int64(c.Storage.MemoryLimit), c.engine(), c)
	return s
}

// iteratorBytes is the answer to client-go's iterator over values of 256 KiB, with the longest keys.
const iteratorBytes = 66 * mib

// largestAnswer returns the size that a single answer may have. Its memory is three quarters of the
// share of answers, and what all shares leave. It is there twice while it is being encoded, so it
// gets half of that. Under a small limit half is too little for clients, and the answer counts only
// once, like the others in the share.
func (s shares) largestAnswer() int {
	reserved := s.answers / 4 * 3
	memory := reserved + max(0, s.spare)
	return int(min(max(memory/2, reserved, min(memory, iteratorBytes)), math.MaxInt32))
}

// watches returns the memory of the changes that are noted for watches. Their unread responses get as
// much again. Both come out of what the shares leave, so a store without watches loses nothing.
func (s shares) watches() int64 { return min(max(s.spare/8/mib, 8), 128) * mib }

// deletedRuns returns the memory for the runs of deleted keys that scans skip. It also comes out of
// what the shares leave.
func (s shares) deletedRuns() int64 { return min(max(s.spare/32/mib, 2), 64) * mib }

// etcdRows returns the memory in which the sequencers of etcd keyspaces cache rows. It also comes out
// of what the shares leave.
func (s shares) etcdRows() int64 { return min(max(s.spare/16/mib, 4), 512) * mib }

// etcdTails returns the memory for the changes that those sequencers have not folded yet, likewise.
func (s shares) etcdTails() int64 { return min(max(s.spare/8/mib, 32), 1024) * mib }

// window returns the flow control window of incoming streams. A stream carries at most that much in a
// round trip, and holds that much while the store does not read it. gRPC has one size for all streams,
// so the window grows only as far as 128 full ones fit into what the shares leave.
func (s shares) window() int { return int(min(max(s.spare/128/mib, 2), 16) * mib) }

// rawAnswerBytes is the largest raw answer. kv/client accepts messages of up to 256 MiB.
const rawAnswerBytes = 192 * mib

// rawLimits returns the limits of raw requests.
func (s shares) rawLimits() request.Limits {
	l := request.DefaultLimits()
	l.AnswerBytes = min(s.largestAnswer(), rawAnswerBytes)
	return l
}

func (c *Config) checkMemory(bad *complaint.List) {
	limit := c.Storage.MemoryLimit
	_, least := divide(int64(limit), c.engine(), c)
	if limit == 0 || int64(limit) >= least {
		return
	}
	var set, keys []string
	for _, s := range []struct {
		key  string
		size quantity.Size
	}{
		{"storage.memtable-size", c.Storage.MemtableSize}, {"storage.cache-size", c.Storage.CacheSize}, {"raft-engine.cache-size", c.RaftLog.CacheSize},
		{"raftstore.store-pending-size", c.RaftStore.StorePendingBytes},
	} {
		if s.size > 0 {
			keys = append(keys, s.key)
			set = append(set, fmt.Sprintf("%s = %v", s.key, s.size))
		}
	}
	why := fmt.Sprintf("%v is too little: a store with %s needs %v", limit, c.engine(), quantity.Size(least))
	if len(set) > 0 {
		why += " with " + strings.Join(set, ", ") + "; raise the limit, or leave those out"
	}
	bad.Clash(true, "storage.memory-limit", keys, "%s", why)
}

// server returns the limits of requests in a store with such a limit.
func (s shares) server(limit quantity.Size) server.Limits {
	l := server.DefaultLimits()
	l.RequestBytes, l.AnswerBytes = s.requests, s.answers
	l.WindowBytes = s.window()
	l.CommandBytes = min(l.CommandBytes, max(int(limit/4), 64*mib))
	return l
}
