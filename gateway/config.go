package gateway

import (
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/internal/machine"
	"github.com/flotillakv/flotilla/logging"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/quantity"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
)

// DefaultPort is the port of a gateway unless it is configured.
const DefaultPort = 8379

// Config holds the settings of the command gateway. A key that a store has too has the same name.
type Config struct {
	Server   PortConfig     `toml:"server"`
	Gateway  LimitsConfig   `toml:"gateway"`
	Etcd     EtcdConfig     `toml:"etcd"`
	PD       PDConfig       `toml:"pd"`
	Log      logging.Config `toml:"log"`
	Security security.TLS   `toml:"security"`
}

// PortConfig holds the network settings.
type PortConfig struct {
	// OnlyOnHost is the name or address of the machine that this configuration is for. The
	// command rejects the configuration on any other machine.
	OnlyOnHost string `toml:"only-on-host"`
	// Addr is the address on which the gateway serves HTTP, gRPC, metrics and health checks. Port 0
	// picks a free port.
	Addr string `toml:"addr"`
	// AdvertiseAddr is the host:port under which the cluster lists the gateway, also for Prometheus.
	// The default is addr. If that is on all interfaces, the host is only-on-host, the machine's only
	// IP address, or its name.
	AdvertiseAddr string `toml:"advertise-addr"`
	// Insecure allows the gateway to listen without TLS on an address that other machines can reach.
	Insecure bool `toml:"insecure"`
	// DrainTimeout is how long a shutdown waits for requests in progress.
	DrainTimeout quantity.Duration `toml:"graceful-shutdown-timeout"`
}

// LimitsConfig holds the limits of a gateway.
type LimitsConfig struct {
	// MemoryLimit is the memory limit of the whole gateway. The default is a quarter of the memory of
	// the machine or cgroup, but at least 1 GiB or, if that is less, three quarters. Large requests may
	// take an eighth of the limit, and large responses a quarter.
	MemoryLimit quantity.Size `toml:"memory-limit"`
	// RequestTimeout is how long the gateway works on a request, including its retries. It does not
	// apply to watches.
	RequestTimeout quantity.Duration `toml:"request-timeout"`
	// MaxConnections is the number of connections that the applications share. 0 means one for each
	// 256 KiB of gateway.memory-limit and at least 4,096, as far as the limit for open files allows.
	MaxConnections int `toml:"max-connections"`
}

// PDConfig says where the scheduler is.
type PDConfig struct {
	// Endpoints are the client addresses of the schedulers, each as host:port.
	Endpoints []string `toml:"endpoints"`
}

// DefaultConfig returns the configuration of a gateway on the loopback interface.
func DefaultConfig() Config {
	return Config{
		Server:  PortConfig{Addr: "127.0.0.1:" + strconv.Itoa(DefaultPort), DrainTimeout: quantity.Duration(25 * time.Second)},
		Gateway: LimitsConfig{MemoryLimit: defaultMemoryLimit(machine.Memory()), RequestTimeout: quantity.Duration(20 * time.Second)},
		Etcd:    defaultEtcdConfig(),
		PD:      PDConfig{Endpoints: []string{"127.0.0.1:2379"}},
		Log:     logging.DefaultConfig(),
	}
}

// Options returns the options that a valid configuration stands for.
func (c *Config) Options() Options {
	return Options{
		Host: c.Server.OnlyOnHost, config: c.report(),
		Addr: c.Server.Addr, AdvertiseAddr: c.Server.AdvertiseAddr, Schedulers: c.PD.Endpoints, TLS: &c.Security,
		Memory:  int64(c.Gateway.MemoryLimit / 8 * 3), // the rest is for copies, connections and garbage
		Timeout: time.Duration(c.Gateway.RequestTimeout), MaxConnections: c.Gateway.MaxConnections,
		Etcd: c.etcdEndpoints(), ClusterPorts: c.clusterPorts(),
	}
}

// Validate checks all settings. Its error joins a complaint.Bad for each invalid value.
func (c *Config) Validate() error {
	bad := complaint.List{Of: "gateway"}
	c.checkAddr(&bad, "server.addr", c.Server.Addr)
	if addr := c.Server.AdvertiseAddr; addr != "" {
		bad.When(!network.IsAddr(addr) || network.IsWildcard(addr) || strings.HasSuffix(addr, ":0"),
			"server.advertise-addr", "%q is not a host:port that other machines can dial", addr)
	}
	bad.When(c.Server.DrainTimeout < 0, "server.graceful-shutdown-timeout", "%v is negative", time.Duration(c.Server.DrainTimeout))
	bad.When(c.Gateway.MemoryLimit < leastMemory, "gateway.memory-limit", "%v is less than %v", c.Gateway.MemoryLimit, leastMemory)
	bad.When(c.Gateway.RequestTimeout <= 0, "gateway.request-timeout", "%v is not positive", time.Duration(c.Gateway.RequestTimeout))
	bad.When(c.Gateway.MaxConnections < 0, "gateway.max-connections", "%d is negative", c.Gateway.MaxConnections)
	bad.When(len(c.PD.Endpoints) == 0, "pd.endpoints", "must name at least one scheduler")
	for _, e := range c.PD.Endpoints {
		bad.When(scheduler.CheckEndpoint(e) != nil, "pd.endpoints", "%q is not host:port", e)
	}
	c.checkEtcd(&bad)
	c.Log.Check(bad.Add)
	c.Security.Internal().Check(bad.Add)
	return bad.Err()
}

func (c *Config) checkAddr(bad *complaint.List, key, addr string) {
	if !network.IsAddr(addr) {
		bad.Add(key, "%q is not host:port", addr)
	} else if guard.CheckBinding(addr, c.Security.Enabled(), c.Server.Insecure) != nil {
		bad.Add(key, "%s is reachable from other machines without TLS: "+
			"set security.ca-path, cert-path and key-path, or server.insecure = true", addr)
	}
}

// CheckFiles reports a log file that cannot be created, and a certificate that others would reject.
func (c *Config) CheckFiles() error {
	bad := complaint.List{Of: "gateway"}
	if err := c.Log.File.CheckPlace(); err != nil {
		bad.Add("log.file.filename", "%v", err)
	}
	security.Report(c.Security.Internal().CheckUse(time.Now(), certificateUse(c.Options())), bad.Add)
	return bad.Err()
}

// certificateUse describes a gateway. On all interfaces, it cannot know the name that clients dial.
func certificateUse(o Options) security.Use {
	addrs := []string{o.Addr}
	for _, e := range o.Etcd {
		addrs = append(addrs, e.Addr)
	}

	use := security.Use{Dials: true}
	for _, addr := range addrs {
		host, _, _ := net.SplitHostPort(addr)
		if !network.IsWildcard(addr) && !slices.Contains(use.Hosts, host) {
			use.Hosts = append(use.Hosts, host)
		}
	}
	return use
}
