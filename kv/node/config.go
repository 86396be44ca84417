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
	// Addr is where to listen for clients and other stores. Port 0 picks a free one.
	Addr string `toml:"addr"`
	// AdvertiseAddr is the address that clients and stores dial; empty means Addr.
	AdvertiseAddr string `toml:"advertise-addr"`
	// StatusAddr serves metrics, health and profiles; empty switches it off.
	StatusAddr string `toml:"status-addr"`
	// AdvertiseStatusAddr is the status address that the scheduler publishes; empty means StatusAddr.
	AdvertiseStatusAddr string `toml:"advertise-status-addr"`
	// Labels say where the store is, such as its zone. The scheduler spreads replicas by them.
	Labels map[string]string `toml:"labels,inline"`
	// Insecure allows plaintext on addresses that other machines reach.
	Insecure bool `toml:"insecure"`
	// DrainTimeout is how long a stop waits for requests in flight.
	DrainTimeout quantity.Duration `toml:"graceful-shutdown-timeout"`
	// SnapSend and SnapReceive limit the snapshots that this store sends and receives at a time; 0
	// pauses that direction.
	SnapSend    int `toml:"concurrent-send-snap-limit"`
	SnapReceive int `toml:"concurrent-recv-snap-limit"`
	// SnapRate limits the bytes per second in each direction; 0 means no limit.
	SnapRate quantity.Size `toml:"snap-io-max-bytes-per-sec"`
}

// StorageConfig says where and how data is kept.
type StorageConfig struct {
	// DataDir belongs to this store alone. A store whose directory was lost is not
	// taken back: a new one starts in an empty directory, at another address.
	DataDir string `toml:"data-dir"`
	// Engine is badger or pebble. It cannot be changed once the store has data. Empty means the
	// directory's engine; a new directory gets badger, or pebble on Windows.
	Engine string `toml:"engine"`
	// MemoryLimit applies to the whole store; 0 means a quarter of the memory of the machine or
	// cgroup. Sizes of caches and queues that are 0 are derived from it (memory.go).
	MemoryLimit quantity.Size `toml:"memory-limit"`
	// MemtableSize is how much is collected in memory before it becomes a file. A
	// restart replays up to that much of the Raft log.
	MemtableSize quantity.Size `toml:"memtable-size"`
	// CacheSize is the engine's cache of blocks. Badger has none.
	CacheSize quantity.Size `toml:"cache-size"`
	// ReserveSpace is kept free on the disk: with less, writes are refused and reads go
	// on. 0 turns that off, and a full disk ends the store.
	ReserveSpace quantity.Size `toml:"reserve-space"`
}

// PDConfig says where the scheduler is.
type PDConfig struct {
	Endpoints []string `toml:"endpoints"`
}

// RaftLogConfig holds the settings of the Raft log.
type RaftLogConfig struct {
	// TargetFileSize is the size a segment grows to.
	TargetFileSize quantity.Size `toml:"target-file-size"`
	// CacheSize bounds the log entries that are kept in memory for slow followers.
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
			Addr:         "127.0.0.1:20160",
			StatusAddr:   "127.0.0.1:20180",
			Labels:       map[string]string{},
			DrainTimeout: quantity.Duration(defaultDrain),
			SnapSend:     defaultSnaps,
			SnapReceive:  defaultSnaps,
			SnapRate:     100 << 20,
		},
		Storage:   StorageConfig{DataDir: "flotilla-store", ReserveSpace: 512 << 20},
		PD:        PDConfig{Endpoints: []string{"127.0.0.1:2379"}},
		RaftStore: defaultRaftStore(),
		Regions:   defaultRegions(),
		Split:     defaultSplit(),
		GC:        defaultGC(),
		RaftLog:   RaftLogConfig{TargetFileSize: 64 << 20},
		Log:       logging.DefaultConfig(),
	}
}
