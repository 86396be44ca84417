package serve

import (
	"bytes"
	"context"
	"os"
	"time"

	"github.com/pkg/errors"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/env"
	single "github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// started approximates the start time of the process.
var started = time.Now()

// Demo returns the command demo.
func Demo(con *command.Console, b Build) *cobra.Command {
	o := embedded.Options{Stores: 3, FixedPorts: true, AdjustScheduler: browseKeys}
	logs := logFlags{}
	d := demonstration{}
	var txn bool
	c := &cobra.Command{
		Use:   "demo",
		Short: "Run a temporary three-store cluster in one process",
		Long: `Run a temporary cluster of three stores and a scheduler in one process.

The command writes and reads a few keys, and prints commands that you can try in another
terminal. Ctrl-C stops the cluster and removes its data. To keep the data, use flotilla dev.

It also prints the address of the console, a web page on which you can kill and restart the
stores. With --load the cluster has six stores in three zones, and serves a few hundred requests
per second. It then replaces the replicas of a store that has been down for 20 seconds.

With --etcd it also serves the etcd API, and prints an endpoint for etcdctl.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if d.load && d.once {
				return command.Usage(errors.New("--load runs until Ctrl-C, and cannot be combined with --once"))
			}
			if d.etcd && d.once {
				return command.Usage(errors.New("--etcd serves until Ctrl-C, and cannot be combined with --once"))
			}
			if _, err := chooseKind(d.raw, txn, d.etcd); err != nil {
				return err
			}
			if d.load {
				o = forLoad(o)
			}
			if !c.Flags().Changed("port-offset") {
				o.PortOffset = o.FreePortOffset()
			}
			if o.Schedulers == 0 {
				return errNoSchedulers
			}
			return runEmbedded(con, b, o, &logs, func(ctx context.Context, o embedded.Options) error { return runDemo(ctx, con, o, d) })
		},
	}
	c.Flags().IntVar(&o.PortOffset, "port-offset", 0, "number to add to every port (default: an offset at which all ports are free)")
	c.Flags().IntVar(&o.Schedulers, "schedulers", 1, "number of schedulers; with more than one, the demo also changes their leader")
	c.Flags().StringVar(&o.Engine, "engine", "", "storage engine: pebble (the default) or badger")
	c.Flags().BoolVar(&d.once, "once", false, "exit after the demonstration")
	c.Flags().BoolVar(&d.raw, "raw", false, "use raw keys, as TiKV's raw clients need; the cluster then has no transactions")
	c.Flags().BoolVar(&txn, "txn", false, "use transactional keys, which is the default")
	c.Flags().BoolVar(&d.load, "load", false, "run six stores under a light load, to watch in the console")
	c.Flags().BoolVar(&d.etcd, "etcd", false, "also serve the etcd API, on a keyspace named etcd")
	logs.add(c)
	return c
}

// demonstration holds the flags that select the demo's content.
type demonstration struct {
	once bool
	load bool
	raw  bool
	etcd bool
}

func runDemo(ctx context.Context, con *command.Console, o embedded.Options, d demonstration) (err error) {
	if o.Dir, err = os.MkdirTemp("", "flotilla-demo-"); err != nil {
		return err
	}
	defer func() {
		if removeErr := os.RemoveAll(o.Dir); err == nil {
			err = removeErr
		}
	}()
	limitMemory(o.MemoryLimit() + gatewayMemory)
	var stores demoStores
	adjust := o.AdjustScheduler
	o.AdjustScheduler = func(s *server.Options) {
		adjust(s)
		s.Demo = &stores
	}
	cluster, err := embedded.Start(ctx, o)
	if err != nil {
		return command.Interrupted(ctx, err)
	}
	schedulers := "a scheduler"
	if o.Schedulers > 1 {
		schedulers = command.Count(o.Schedulers, "scheduler")
	}
	size, show := "three stores", showTransactions
	if d.load {
		size, show = "six stores in three zones", d.prepareLoad
	} else if d.raw {
		show = showRaw
	}
	con.Printf("%s and %s are up after %s, data in %s (removed on exit)\n", size, schedulers, sinceStart(), o.Dir)
	limited, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if err := show(limited, con, cluster); err != nil {
		return abort(ctx, cluster, err)
	}
	if o.Schedulers > 1 {
		if err := showMembers(limited, con, cluster); err != nil {
			return abort(ctx, cluster, err)
		}
	}
	if d.once {
		return cluster.Close(ctx)
	}
	if err := cluster.WaitReady(limited); err != nil {
		return abort(ctx, cluster, err)
	}
	return serveDemo(ctx, con, cluster, &stores, o, d)
}

// serveDemo hands the cluster to the user, and runs it until ctx ends.
func serveDemo(ctx context.Context, con *command.Console, cluster *embedded.Cluster, stores *demoStores, o embedded.Options, d demonstration) error {
	local, err := addGateway(ctx, cluster, o, d.etcd)
	if err != nil {
		return abort(ctx, cluster, err)
	}
	defer local.gateway.Close()
	if d.load {
		loaded, stop, err := d.startLoad(ctx, cluster)
		if err != nil {
			return abort(ctx, cluster, err)
		}
		defer stop()
		ctx = loaded // the cluster outlasts the load's last transactions
	}
	stores.control(cluster)
	invite(con, local, o, d)
	return serveEmbedded(ctx, local)
}

// showRaw writes and reads through the real client, and checks each store's engine.
func showRaw(ctx context.Context, con *command.Console, cluster *embedded.Cluster) error {
	c, err := client.Dial(ctx, cluster.Endpoints(), nil, client.Options{RawOnly: true})
	if err != nil {
		return err
	}
	defer c.Close()
	key, value := []byte("demo"), []byte("it works")
	if err := c.Put(ctx, key, value); err != nil {
		return err
	}
	con.Printf("put %s=%q acknowledged after %s\n", key, value, sinceStart())
	for _, s := range cluster.Stores() {
		if err := awaitReplica(ctx, s, key, value); err != nil {
			return err
		}
		con.Printf("  store %d at %s holds %s=%q in its own engine\n", s.StoreID(), s.Addr(), key, value)
	}
	return showMore(ctx, con, c)
}

func showMore(ctx context.Context, con *command.Console, c *client.Client) error {
	boats := []client.Pair{{Key: []byte("boat/ada"), Value: []byte("sails")}, {Key: []byte("boat/bob"), Value: []byte("rows")}, {Key: []byte("boat/cleo"), Value: []byte("drifts")}}
	if err := c.BatchPut(ctx, boats, 0); err != nil {
		return err
	}
	found, err := c.Scan(ctx, client.Scan{From: []byte("boat/"), To: []byte("boat0")})
	if err != nil {
		return err
	}
	con.Printf("scan of boat/:")
	for _, p := range found {
		con.Printf(" %s=%s", p.Key, p.Value)
	}
	swap, err := c.CompareAndSwap(ctx, []byte("boat/cleo"), []byte("drifts"), []byte("anchors"), 0)
	if err != nil {
		return err
	}
	con.Printf("\ncompare-and-swap of boat/cleo: %v\n", map[bool]string{true: "drifts became anchors", false: "refused"}[swap.Swapped])
	return nil
}

// awaitReplica polls one store's engine until the store has applied the write.
func awaitReplica(ctx context.Context, s *node.Node, key, value []byte) error {
	alone := raw.New(single.New(s.Engine(), single.WholeRange(1, 1, s.StoreID()), s.StoreID()), raw.Options{})
	ref := region.Ref{Region: 1, Epoch: region.Epoch{ConfVer: 1, Version: 1}}
	for {
		held, found, err := alone.Get(ctx, ref, "", key)
		switch {
		case err != nil:
			return errors.WithMessagef(err, "store %d", s.StoreID())
		case found && bytes.Equal(held, value):
			return nil
		}
		if env.Real().Sleep(ctx, time.Millisecond) != nil {
			return errors.Wrapf(ctx.Err(), "store %d has not applied the write", s.StoreID())
		}
	}
}

func invite(con *command.Console, cluster localCluster, o embedded.Options, d demonstration) {
	kind, commands := "raw", []string{"kv put greeting hello", "kv get greeting", "kv scan", "status", "bench raw --duration 5s"}
	if !d.raw {
		kind, commands = "transactional", []string{
			"kv put session/ada open --ttl 1m", "kv incr account/ada 10", "kv scan --ttl", "txn key account/ada",
			"region list", "status", "bench txn --duration 5s",
		}
	}
	if d.load {
		commands = []string{"status", "store list", "region list"}
	}
	if o.Schedulers > 1 {
		commands = append(commands, "member list", "member transfer", "member priority scheduler-2 1")
	}
	flag := ""
	if o.PortOffset != 0 {
		flag = " --scheduler " + cluster.Endpoint()
	}
	con.Printf("\nconnect any TiKV %s client to %s, or try in another terminal:\n", kind, cluster.Endpoint())
	for _, line := range commands {
		con.Printf("  %s %s%s\n", os.Args[0], line, flag) // the path by which the user ran this program
	}
	con.Printf("the gateway serves HTTP and plain gRPC at %s:\n", cluster.gateway.Addr())
	con.Printf("  curl -X PUT -d hello http://%s/v1/kv/greeting\n", cluster.gateway.Addr())
	con.Printf("  curl http://%s/v1/kv/greeting\n", cluster.gateway.Addr())
	if d.etcd {
		endpoint := cluster.gateway.EtcdAddr(etcdKeyspace)
		con.Printf("it serves etcd's API at %s:\n", endpoint)
		con.Printf("  etcdctl --endpoints %s put greeting hello\n", endpoint)
		con.Printf("  etcdctl --endpoints %s get greeting\n", endpoint)
	}
	con.Printf("metrics, health and profiles: http://%s/metrics, /readyz?verbose, /debug/pprof\n", cluster.Stores()[0].StatusAddr())
	con.Printf("open the console in a browser: %s\n", consoleURL(cluster.Cluster))
	if d.load {
		con.Printf("a light load is running; kill a store in the console to watch an election, and a repair after %s\n", repairAfter)
	}
	con.Printf("Ctrl-C stops the cluster and removes its data\n")
}

func sinceStart() time.Duration { return time.Since(started).Round(time.Millisecond) }
