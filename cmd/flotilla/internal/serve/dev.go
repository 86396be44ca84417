package serve

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/proto/kind"
)

// Dev returns the command dev.
func Dev(con *command.Console, b Build) *cobra.Command {
	o := embedded.Options{FixedPorts: true}
	var logs logFlags
	var browse, raw, txn, etcd bool
	c := &cobra.Command{
		Use:   "dev",
		Short: "Run a persistent development cluster in one process",
		Long: `Run a cluster for development and tests in one process, and keep its data in a directory.

When the cluster is ready, the command prints one line of JSON with the addresses of the
scheduler, the stores, the console and the gateway. A script can wait for that line. If the
gateway's port is in use, the gateway takes another.

The first write makes a new cluster transactional, like a production cluster. With --raw, or if that
write comes from a raw client such as TiKV's, the cluster holds raw keys. The kind is permanent.

With --etcd, the gateway also serves the etcd API on a keyspace named etcd, and the field etcd has
the endpoint for etcdctl. This makes a new cluster transactional.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if !c.Flags().Changed("stores") {
				o.Stores = 0 // as many as the directory holds
			} else if o.Stores == 0 {
				return command.Usage(fmt.Errorf("--stores 0 is not between 1 and %d", embedded.MaxStores))
			}
			if !c.Flags().Changed("schedulers") {
				o.Schedulers = 0 // likewise
			} else if o.Schedulers == 0 {
				return errNoSchedulers
			}
			wanted, err := chooseKind(raw, txn, etcd)
			if err != nil {
				return err
			}
			if browse {
				o.AdjustScheduler = browseKeys
			}
			return runEmbedded(con, b, o, &logs, func(ctx context.Context, o embedded.Options) error {
				return runDev(ctx, con, o, wanted, etcd)
			})
		},
	}
	c.Flags().IntVar(&o.Stores, "stores", 3, "number of stores; if omitted, an existing cluster keeps its number")
	c.Flags().IntVar(&o.Schedulers, "schedulers", 1, "number of schedulers; if omitted, an existing cluster keeps its number")
	c.Flags().StringVar(&o.Dir, "data-dir", "flotilla-data", "directory of the cluster; an existing cluster is reopened")
	c.Flags().IntVar(&o.PortOffset, "port-offset", 0, "number to add to every port")
	c.Flags().StringVar(&o.Engine, "engine", "", "storage engine: pebble (the default) or badger; an existing directory keeps its engine")
	c.Flags().DurationVar(&o.GCLifeTime, "gc-life-time", 0, "how long old versions stay readable before GC deletes them (default 3h)")
	c.Flags().BoolVar(&browse, "browse-keys", false, "show keys and values in the console (console.browse-keys)")
	c.Flags().BoolVar(&raw, "raw", false, "make a new cluster raw: it then has no transactions")
	c.Flags().BoolVar(&txn, "txn", false, "make a new cluster transactional at once, so that no raw client can decide otherwise")
	c.Flags().BoolVar(&etcd, "etcd", false, "also serve the etcd API, on a keyspace named etcd")
	new(command.Format).AddLocal(c, "ignored, because the output is always JSON")
	logs.add(c)
	return c
}

func runDev(ctx context.Context, con *command.Console, o embedded.Options, wanted kind.Kind, etcd bool) error {
	limited, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	limitMemory(o.MemoryLimit() + gatewayMemory)
	cluster, err := embedded.Start(limited, o)
	if err != nil {
		return command.Interrupted(ctx, err)
	}
	if err := cluster.WaitReady(limited); err != nil {
		return abort(ctx, cluster, fmt.Errorf("the cluster is not ready: %w", err))
	}
	if wanted != "" {
		if err := decideKind(limited, cluster, wanted); err != nil {
			return abort(ctx, cluster, err)
		}
	}

	local, err := addGateway(ctx, cluster, o, etcd)
	if err != nil {
		return abort(ctx, cluster, err)
	}
	if err := json.NewEncoder(con.Out).Encode(newReadyLine(local)); err != nil {
		return err
	}

	watching, stop := context.WithCancel(ctx)
	defer stop()
	if wanted == "" {
		go noteRawCluster(watching, con, cluster)
	}
	return serveEmbedded(ctx, local)
}

// readyLine is the output of dev. Scripts depend on its field names.
type readyLine struct {
	Ready         bool         `json:"ready"`
	ClusterID     uint64       `json:"cluster_id"`
	Scheduler     string       `json:"scheduler"`
	Stores        []readyStore `json:"stores"`
	ClusterIDText uint64       `json:"cluster_id_text,string"` // for programs that round the number
	Console       string       `json:"console"`
	Gateway       string       `json:"gateway"`
	Etcd          string       `json:"etcd,omitempty"`
}

type readyStore struct {
	ID         uint64 `json:"id"`
	Addr       string `json:"addr"`
	StatusAddr string `json:"status_addr"`
}

func newReadyLine(cluster localCluster) readyLine {
	id := cluster.Scheduler().ClusterID()
	line := readyLine{
		Ready: true, ClusterID: id, ClusterIDText: id, Scheduler: cluster.Endpoint(),
		Console: consoleURL(cluster.Cluster), Gateway: cluster.gateway.Addr(), Etcd: cluster.gateway.EtcdAddr(etcdKeyspace),
	}
	for _, s := range cluster.Stores() {
		line.Stores = append(line.Stores, readyStore{ID: s.StoreID(), Addr: s.Addr(), StatusAddr: s.StatusAddr()})
	}
	return line
}
