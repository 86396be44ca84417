package node

import (
	"errors"
	"os"
	"sort"
	"time"

	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
)

// Validate checks all settings and changes nothing. Its error joins a complaint.Bad for each
// invalid value.
func (c *Config) Validate() error {
	bad := complaint.List{Of: "store"}
	c.checkServer(&bad)
	c.checkStorage(&bad)
	c.checkMemory(&bad)
	c.GC.check(&bad)
	c.Log.Check(bad.Add)
	c.Security.Internal().Check(bad.Add)
	c.checkRaftStore(&bad)
	return bad.Err()
}

// CheckFiles returns the errors that a start on this machine would meet: a log file that cannot
// be created, a data directory that is foreign or has another engine. It changes nothing. Files
// that this user may not read pass, because the store may run as another user. A certificate
// that peers would reject is an error here, although a store starts with it and reloads it
// later.
func (c *Config) CheckFiles() error {
	bad := complaint.List{Of: "store"}
	if err := c.Log.File.CheckPlace(); err != nil {
		bad.Add("log.file.filename", "%v", err)
	}
	security.Report(c.Security.Internal().CheckUse(time.Now(), c.certificateUse()), bad.Add)
	if bad.Len() > 0 {
		return bad.Err()
	}
	if err := dataDirAt(c.Storage.DataDir).examine(c.Storage.Engine); !errors.Is(err, os.ErrPermission) {
		return err
	}
	return nil
}

func (c *Config) checkServer(bad *complaint.List) {
	c.checkAddrs(bad)
	c.Server.checkLabels(bad)
	bad.When(c.Server.SlowThreshold < 0, "server.slow-request-threshold", "%v is negative", time.Duration(c.Server.SlowThreshold))
	bad.When(c.Server.DrainTimeout < 0, "server.graceful-shutdown-timeout", "%v is negative", time.Duration(c.Server.DrainTimeout))
	bad.When(c.Server.SnapSend < 0, "server.concurrent-send-snap-limit", "%d is negative", c.Server.SnapSend)
	bad.When(c.Server.SnapReceive < 0, "server.concurrent-recv-snap-limit", "%d is negative", c.Server.SnapReceive)
	bad.When(len(c.PD.Endpoints) == 0, "pd.endpoints", "must name at least one scheduler")
	for _, e := range c.PD.Endpoints {
		bad.When(client.CheckEndpoint(e) != nil, "pd.endpoints", "%q is not host:port", e)
	}
}

func (c *Config) checkAddrs(bad *complaint.List) {
	for _, a := range []struct {
		key, addr string
		listens   bool
	}{
		{"server.addr", c.Server.Addr, true}, {"server.advertise-addr", c.Server.AdvertiseAddr, false},
		{"server.status-addr", c.Server.StatusAddr, true}, {"server.advertise-status-addr", c.Server.AdvertiseStatusAddr, false},
	} {
		if a.addr == "" && a.key != "server.addr" {
			continue
		}
		if !network.IsAddr(a.addr) {
			bad.Add(a.key, "%q is not host:port", a.addr)
		} else if a.listens && guard.CheckBinding(a.addr, c.Security.Enabled(), c.Server.Insecure) != nil {
			bad.Add(a.key, "%s is reachable from other machines without TLS: set security.ca-path, cert-path and key-path, or server.insecure = true", a.addr)
		}
	}
	bad.Clash(network.SamePort(c.Server.Addr, c.Server.StatusAddr), "server.status-addr", []string{"server.addr"}, "%s is the port of server.addr (%s)", c.Server.StatusAddr, c.Server.Addr)
	switch {
	case c.Server.AdvertiseAddr != "":
		bad.When(network.IsWildcard(c.Server.AdvertiseAddr), "server.advertise-addr", "clients cannot dial %s", c.Server.AdvertiseAddr)
	case network.IsAddr(c.Server.Addr):
		bad.Clash(network.IsWildcard(c.Server.Addr), "server.advertise-addr", []string{"server.addr"}, "must be set, because clients cannot dial %s", c.Server.Addr)
	}
}

// The bounds of the sizes in StorageConfig.
const (
	leastMemtable = 1 * mib
	mostMemtable  = 1024 * mib
	mostCache     = 1 << 40 // engines allocate counters in proportion to it
)

func (c *Config) checkStorage(bad *complaint.List) {
	bad.When(c.Storage.DataDir == "", "storage.data-dir", "must not be empty")
	bad.When(c.Storage.Engine != "" && c.Storage.Engine != Badger && c.Storage.Engine != Pebble, "storage.engine", "%q is not %s or %s", c.Storage.Engine, Badger, Pebble)
	for _, s := range []struct {
		key               string
		size, least, most quantity.Size
		open              bool // derived from the memory limit
	}{
		{"storage.memtable-size", c.Storage.MemtableSize, leastMemtable, mostMemtable, c.Storage.MemtableSize == 0},
		{"storage.cache-size", c.Storage.CacheSize, 0, mostCache, false},
		{"raft-engine.target-file-size", c.RaftLog.TargetFileSize, 1 * mib, logstore.MaxSegmentBytes, false},
	} {
		bad.When(!s.open && (s.size < s.least || s.size > s.most), s.key, "%v is not between %v and %v", s.size, s.least, s.most)
	}
}

// checkRaftStore adds the complaints of raftstore.Config.Validate.
func (c *Config) checkRaftStore(bad *complaint.List) {
	r := c.raftstore(c.shares())
	if memtable := c.Storage.MemtableSize; c.RaftStore.EntryMaxBytes > 0 && (memtable == 0 || memtable >= leastMemtable) {
		c.checkEngine(bad)
	}
	for _, field := range complaint.In(r.Validate()) {
		if field.Key == r.Key(&r.PeerPendingBytes) && c.RaftStore.PeerPendingBytes == 0 { // it follows from the store's
			continue
		}
		bad.Clash(true, field.Key, field.With, "%s", field.Why)
	}
}

// checkEngine refuses sizes with which the engine would not take the largest write.
func (c *Config) checkEngine(bad *complaint.List) {
	if c.fitsEngine(c.Storage.MemtableSize, c.RaftStore.EntryMaxBytes) {
		return
	}
	const entry, memtable = "raftstore.raft-entry-max-size", "storage.memtable-size"
	least := quantity.Size(sort.Search(mostMemtable/mib, func(n int) bool { return c.fitsEngine(quantity.Size(n)*mib, c.RaftStore.EntryMaxBytes) })) * mib
	switch {
	case least < mostMemtable && c.Storage.MemtableSize != 0:
		bad.Clash(true, memtable, []string{entry}, "%v is too little for writes of up to %v (%s): a store with %s needs %v",
			c.Storage.MemtableSize, c.RaftStore.EntryMaxBytes, entry, c.engine(), least)
	case least < mostMemtable:
		bad.Add(entry, "%v is too much for %s, unless you set %s = %v", c.RaftStore.EntryMaxBytes, c.engine(), memtable, least)
	default:
		tooMuch := sort.Search(int(c.RaftStore.EntryMaxBytes/mib), func(n int) bool { return !c.fitsEngine(mostMemtable, quantity.Size(n)*mib) })
		bad.Add(entry, "%v is too much for %s: at most %v", c.RaftStore.EntryMaxBytes, c.engine(), quantity.Size(tooMuch-1)*mib)
	}
}

// fitsEngine reports whether writes of up to a size fit the engine with such memtables.
func (c Config) fitsEngine(memtable, entry quantity.Size) bool {
	c.Storage.MemtableSize, c.RaftStore.EntryMaxBytes = memtable, entry
	memory := c.shares()
	r := c.raftstore(memory)
	return r.ValidateEngine(engineLimits(c.engine(), memory.memtable)) == nil
}
