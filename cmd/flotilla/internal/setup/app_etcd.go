package setup

import (
	"fmt"
	"strings"
)

// serveEtcd adds the application's keyspace to the gateways that lack it, and prints the result.
func (a *appAdd) serveEtcd(c cluster, app appJSON) error {
	chosen := c.etcdPortFor(app.Keyspace)
	for _, h := range c.hosts {
		port, served := c.etcdPortsOf(h)[app.Keyspace]
		if !served {
			port = chosen
			app.RestartHosts = append(app.RestartHosts, h.Name)
			if err := c.addEtcdPort(h, app.Keyspace, port); err != nil {
				a.con.Notef("%v", err) // the application exists by now, so the user needs the result
			}
		}
		app.EtcdEndpoints = append(app.EtcdEndpoints, fmt.Sprintf("https://%s:%d", h.Name, port))
	}

	return a.con.PrintResult(&a.Format, app, func() {
		a.con.Printf("User %s may %s keyspace %s through etcd's API.\n", app.User, a.may(), app.Keyspace)
		a.printRestart(c, app.RestartHosts, chosen)
		a.con.Printf(`
Give the application the folder %[1]s and these endpoints, and try it:
  etcdctl --endpoints %[2]s \
    --cacert %[1]s/ca.pem --cert %[1]s/cert.pem --key %[1]s/key.pem get greeting
`, c.argument(app.User), strings.Join(app.EtcdEndpoints, ","))
	})
}

func (a *appAdd) printRestart(c cluster, hosts []string, port int) {
	if len(hosts) == 0 {
		return
	}

	a.con.Printf("\nThe keyspace has port %d in each gateway.toml. ", port)
	if c.hosts[0].isLoopback() {
		a.con.Printf("Stop the gateways, which jobs -l lists, and start them again:\n")
		for _, name := range hosts {
			a.con.Printf("  flotilla gateway --config %[1]s.toml 2>>%[1]s.log &\n", c.argument(name, "gateway"))
		}
		return
	}

	a.con.Printf(`Open it to the application, and restart the gateways:
  for host in %s; do
    scp %s/$host/gateway.toml root@$host:/etc/flotilla/
    ssh root@$host systemctl restart flotilla-gateway
  done
`, strings.Join(hosts, " "), c.argument())
}
