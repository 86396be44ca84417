package node

import (
	"github.com/flotillakv/flotilla/logging"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/security"
)

// Config holds the settings of a store. A key has TiKV's name if TiKV has one of the same meaning.
type Config struct {
	Server    ServerConfig     `toml:"server"`
	Storage   StorageConfig    `toml:"storage"`
	PD        PDConfig         `toml:"pd"`
	RaftStore raftstore.Config `toml:"raftstore"`
	Regions   RegionConfig     `toml:"coprocessor"`
	Split     SplitConfig      `toml:"split"`
	GC        GCConfig         `toml:"gc"`
	RaftLog   RaftLogConfig    `toml:"raft-engine"`
	Log       logging.Config   `toml:"log"`
	Security  security.TLS     `toml:"security"`
}

// ServerConfig holds the network settings.
type ServerConfig struct {
	// OnlyOnHost is the name or address of the machine that this configuration is for. The
	// command rejects the configuration on any other machine.
	OnlyOnHost string `toml:"only-on-host"`
	// Addr is the address on which the store listens for clients and other stores. Port 0 picks a
	// free port.
	Addr string `toml:"addr"`
	// AdvertiseAddr is the address to which clients and other stores connect. Empty means
	// server.addr.
	AdvertiseAddr string `toml:"advertise-addr"`
	// StatusAddr is the address of the status port, which serves metrics, health checks and
	// profiles over HTTP. Empty disables the port.
	StatusAddr string `toml:"status-addr"`
	// AdvertiseStatusAddr is the address of the status port that the scheduler publishes. Empty
	// means server.status-addr, with the host of server.advertise-addr in place of 0.0.0.0.
	AdvertiseStatusAddr string `toml:"advertise-status-addr"`
	// Labels are names and values that describe where the store is, such as its zone and rack. The
	// scheduler spreads replicas over the labels that replication.location-labels names.
	Labels map[string]string `toml:"labels,inline"`
	// Staged makes a new store wait: it registers, and receives nothing until a plan admits it. It
	// has no effect on a store that was admitted or holds replicas.
	Staged bool `toml:"staged"`
	// Insecure allows the store to listen without TLS on addresses that other machines can reach.
	Insecure bool `toml:"insecure"`
	// DrainTimeout is how long a shutdown waits for requests in progress.
	DrainTimeout quantity.Duration `toml:"graceful-shutdown-timeout"`
	// SlowThreshold is the time above which the store records a request for `flotilla slow`. 0
	// records none.
	SlowThreshold quantity.Duration `toml:"slow-request-threshold"`
	// SnapSend is the number of snapshots that the store may send at the same time. 0 pauses
	// sending. A limit set by flotilla transfers limit overrides it.
	SnapSend int `toml:"concurrent-send-snap-limit"`
	// SnapReceive is the number of snapshots that the store may receive at the same time. 0 pauses
	// receiving. A limit set by flotilla transfers limit overrides it.
	SnapReceive int `toml:"concurrent-recv-snap-limit"`
	// SnapRate limits the bytes per second of snapshots, separately for sending and for receiving.
	// 0 means no limit. A limit set by flotilla transfers limit overrides it.
	SnapRate quantity.Size `toml:"snap-io-max-bytes-per-sec"`
}

// StorageConfig says where and how data is kept.
type StorageConfig struct {
	// DataDir is the data directory, which only this store may use. A store that has lost its
	// directory cannot rejoin. Remove it with `flotilla store remove`, and start a new store in an
	// empty directory.
	DataDir string `toml:"data-dir"`
	// Engine is the storage engine: pebble or badger. It cannot be changed once the store has data.
	// Empty means the engine of the existing directory; a new directory gets pebble.
	Engine string `toml:"engine"`
	// MemoryLimit is the memory limit of the whole store. 0 means a quarter of the memory of the
	// machine or cgroup, but at least what the engine needs. The sizes of caches and queues are
	// derived from it unless they are set.
	MemoryLimit quantity.Size `toml:"memory-limit"`
	// MemtableSize is how much data the engine collects in memory before it writes a file. A
	// restart replays up to that much of the Raft log. 0 derives it from storage.memory-limit.
	MemtableSize quantity.Size `toml:"memtable-size"`
	// CacheSize is the size of pebble's block cache; Badger has none. 0 derives it from
	// storage.memory-limit, and lets it borrow spare memory in addition.
	CacheSize quantity.Size `toml:"cache-size"`
	// ReserveSpace is the disk space that the store keeps free. With less free space it rejects
	// writes and still serves reads. 0 disables the check, so that a full disk stops the store.
	// On pebble, the command raises the default to an eighth of the disk, up to 1 GiB.
	ReserveSpace quantity.Size `toml:"reserve-space"`
	// ScrubBytes limits the bytes per second at which a store on Badger verifies its tables in the
	// background. A higher rate finds damage sooner. 0 means 8 MiB.
	ScrubBytes quantity.Size `toml:"scrub-max-bytes-per-sec"`
}

// PDConfig says where the scheduler is.
type PDConfig struct {
	// Endpoints are the client addresses of the schedulers, each as host:port.
	Endpoints []string `toml:"endpoints"`
}

// RaftLogConfig holds the settings of the Raft log.
type RaftLogConfig struct {
	// TargetFileSize is the size at which the Raft log starts a new segment file.
	TargetFileSize quantity.Size `toml:"target-file-size"`
	// CacheSize limits the memory for log entries that are cached for slow followers. 0 derives it
	// from storage.memory-limit.
	CacheSize quantity.Size `toml:"cache-size"`
}

// Engines that Storage.Engine may name.
const (
	Badger = "badger"
	Pebble = "pebble"
)

// DefaultConfig returns the configuration of a store on the loopback interface.
func DefaultConfig() Config {
	return Config{
		Server: ServerConfig{
			Addr:          "127.0.0.1:20160",
			StatusAddr:    "127.0.0.1:20180",
			Labels:        map[string]string{},
			DrainTimeout:  quantity.Duration(defaultDrain),
			SlowThreshold: quantity.Duration(defaultSlow),
			SnapSend:      defaultSnaps,
			SnapReceive:   defaultSnaps,
			SnapRate:      100 << 20,
		},
		Storage:   StorageConfig{DataDir: "flotilla-store", ReserveSpace: 512 << 20, ScrubBytes: 8 << 20},
		PD:        PDConfig{Endpoints: []string{"127.0.0.1:2379"}},
		RaftStore: defaultRaftStore(),
		Regions:   defaultRegions(),
		Split:     defaultSplit(),
		GC:        defaultGC(),
		RaftLog:   RaftLogConfig{TargetFileSize: 64 << 20},
		Log:       logging.DefaultConfig(),
	}
}
