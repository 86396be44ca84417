package server_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pelletier/go-toml/v2"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security/securitytest"
)

func TestDefaultsAreGoodAndCanBeWritten(t *testing.T) {
	c := server.DefaultConfig()
	require.NoError(t, c.Validate())
	text, err := toml.Marshal(c)
	require.NoError(t, err)
	var again server.Config
	require.NoError(t, toml.NewDecoder(strings.NewReader(string(text))).DisallowUnknownFields().Decode(&again))
	again.Security = c.Security // empty lists and none are the same
	require.Equal(t, c, again)
}

func TestConfigIsReadLikePDs(t *testing.T) {
	c := server.DefaultConfig()
	require.NoError(t, toml.Unmarshal([]byte(`
name = "pd1"
data-dir = "/var/lib/pd"
client-urls = "http://0.0.0.0:2379"
advertise-client-urls = "http://pd1:2379"
peer-urls = "http://0.0.0.0:2380"
advertise-peer-urls = "http://pd1:2380"
initial-cluster = "pd1=http://pd1:2380,pd2=http://pd2:2380"
insecure = true
lease = 5
tick-interval = "500ms"
election-interval = "3000ms"
quota-backend-bytes = "8GB"
[replication]
max-replicas = 5
[log]
level = "warn"
[log.file]
filename = "/var/log/pd.log"
`), &c))
	require.NoError(t, c.Validate())
	require.Equal(t, quantity.Size(8<<30), c.QuotaBackendBytes)
	require.Equal(t, uint64(5), c.Replication.MaxReplicas)
	require.Equal(t, 3*time.Second, time.Duration(c.ElectionInterval))
}

// Nothing is refused with which the first release has started.
func TestConfigOfTheFirstReleaseStaysGood(t *testing.T) {
	files := securitytest.New(t).Write(t, t.TempDir(), "scheduler", -time.Hour, time.Hour)
	text, err := os.ReadFile(files.CAPath)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(files.CAPath, append([]byte("\xef\xbb\xbf# our authority\n"), text...), 0o600))
	for name, change := range map[string]func(*server.Config){
		"no host to listen at":                       func(c *server.Config) { c.ClientURLs, c.AdvertiseClientURLs = "http://:2379", "http://pd1:2379" },
		"peers are told of a port that is not there": func(c *server.Config) { c.AdvertisePeerURLs = "http://:2380" },
		"a member joins": func(c *server.Config) {
			c.PeerURLs, c.InitialClusterState = "http://0.0.0.0:2380", "existing"
			c.InitialCluster = "a=http://10.0.0.1:2380,scheduler=http://10.0.0.2:2380"
		},
		"a member with data": func(c *server.Config) {
			c.PeerURLs, c.InitialCluster = "http://127.0.0.1:2380", "a=http://10.0.0.1:2380,scheduler=http://10.0.0.1:2380"
			log := filepath.Join(c.DataDir, "etcd", "member", "wal")
			require.NoError(t, os.MkdirAll(log, 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(log, "0.wal"), nil, 0o600))
		},
		"a byte order mark before a comment": func(c *server.Config) {
			c.ClientURLs, c.PeerURLs, c.Security = "https://127.0.0.1:2379", "https://127.0.0.1:2380", files
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := server.DefaultConfig()
			c.DataDir, c.Insecure = t.TempDir(), true
			change(&c)
			require.NoError(t, c.Validate())
		})
	}
}

func TestBadConfigNamesItsKey(t *testing.T) {
	for want, change := range map[string]func(*server.Config){
		"name: ":                                  func(c *server.Config) { c.Name = "" },
		"name: \"a,b\" must":                      func(c *server.Config) { c.Name = "a,b" },
		"data-dir: ":                              func(c *server.Config) { c.DataDir = "" },
		"client-urls: ":                           func(c *server.Config) { c.ClientURLs = "" },
		"client-urls: \"127":                      func(c *server.Config) { c.ClientURLs = "127.0.0.1:2379" },
		"client-urls: \"127.0.0.1\" is":           func(c *server.Config) { c.ClientURLs = "http://127.0.0.1" },
		"client-urls: more":                       func(c *server.Config) { c.ClientURLs = "http://a:1,http://b:2" },
		"client-urls: \"https":                    func(c *server.Config) { c.ClientURLs = "https://127.0.0.1:2379" },
		"client-urls: \"127.0.0.1:70000\"":        func(c *server.Config) { c.ClientURLs = "http://127.0.0.1:70000" },
		"client-urls: 10.0.0.1:2379 is reachable": func(c *server.Config) { c.ClientURLs = "http://10.0.0.1:2379" },
		"advertise-client-urls: must":             func(c *server.Config) { c.ClientURLs, c.Insecure = "http://0.0.0.0:2379", true },
		"advertise-client-urls: \"x":              func(c *server.Config) { c.AdvertiseClientURLs = "x" },
		"peer-urls: [::]:2380 is reachable":       func(c *server.Config) { c.PeerURLs = "http://[::]:2380" },
		"peer-urls: must":                         func(c *server.Config) { c.InitialCluster = "scheduler=http://127.0.0.1:2380" },
		`initial-cluster: "other=http://127.0.0.1:2380" does not name`: func(c *server.Config) {
			c.PeerURLs, c.InitialCluster = "http://127.0.0.1:2380", "other=http://127.0.0.1:2380"
		},
		"initial-cluster: \"other\"":      func(c *server.Config) { c.PeerURLs, c.InitialCluster = "http://127.0.0.1:2380", "other" },
		"initial-cluster-state: ":         func(c *server.Config) { c.InitialClusterState = "old" },
		"status-addr: ":                   func(c *server.Config) { c.StatusAddr = "2381" },
		"status-addr: :2381 is reachable": func(c *server.Config) { c.StatusAddr = ":2381" },
		"lease: 0":                        func(c *server.Config) { c.Lease = 0 },
		"lease: -1":                       func(c *server.Config) { c.Lease = -1 },
		"lease: 1s is shorter": func(c *server.Config) {
			c.Lease, c.TickInterval, c.ElectionInterval = 1, quantity.Duration(100*time.Millisecond), quantity.Duration(time.Second)
		},
		"tick-interval: ":     func(c *server.Config) { c.TickInterval = -1 },
		"election-interval: ": func(c *server.Config) { c.ElectionInterval = quantity.Duration(20 * time.Millisecond) },
		"tso-save-interval: ": func(c *server.Config) { c.TSOSaveInterval = 0 },
		"quota-backend-bytes: ": func(c *server.Config) {
			c.QuotaBackendBytes = 1
		},
		"replication.max-replicas: 0":  func(c *server.Config) { c.Replication.MaxReplicas = 0 },
		"replication.max-replicas: 99": func(c *server.Config) { c.Replication.MaxReplicas = 99 },
		"log.level: ":                  func(c *server.Config) { c.Log.Level = "loud" },
		"log.format: ":                 func(c *server.Config) { c.Log.Format = "xml" },
		"security.ca-path: ":           func(c *server.Config) { c.Security.CAPath = "/nowhere" },
	} {
		t.Run(want, func(t *testing.T) {
			c := server.DefaultConfig()
			change(&c)
			err := c.Validate()
			require.ErrorAs(t, err, new(*complaint.Bad))
			require.ErrorContains(t, err, "scheduler config: "+want)
		})
	}
}

func TestAllThatIsBadIsTold(t *testing.T) {
	c := server.DefaultConfig()
	c.ClientURLs, c.StatusAddr, c.Lease, c.Replication.MaxReplicas = "http://10.0.0.1:2379", "2381", 0, 0
	require.EqualError(t, c.Validate(), `scheduler config: client-urls: 10.0.0.1:2379 is reachable from other machines without TLS: set security.ca-path, cert-path and key-path, or insecure = true
scheduler config: status-addr: "2381" is not host:port
scheduler config: lease: 0 is not between 1 and 60 seconds
scheduler config: replication.max-replicas: 0 is not between 1 and 15`)
}
