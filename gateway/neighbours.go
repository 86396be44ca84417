package gateway

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

const (
	neighboursTimeout = 2 * time.Second
	neighboursLife    = 10 * time.Second // so that a port that keeps failing causes few requests
)

// neighbours knows the ports of the schedulers and stores on the gateway's host. The scheduler does
// not hand such a port to an application, but a restore or an earlier release may have done so.
type neighbours struct {
	addr  string // the gateway's own
	fetch func() (hosts.Listeners, error)

	known   hosts.Listeners
	fetched time.Time
}

func newNeighbours(ctx context.Context, addr string, schedulers []string, leader func(context.Context) (*admin.Client, error)) *neighbours {
	n := &neighbours{addr: addr}
	n.known.Add(clusterconfig.Scheduler, schedulers...) // all that is known until a scheduler responds

	n.fetch = func() (all hosts.Listeners, _ error) {
		ctx, cancel := context.WithTimeout(ctx, neighboursTimeout)
		defer cancel()

		api, err := leader(ctx)
		if err != nil {
			return nil, err
		}
		_, err = api.Do(ctx, http.MethodGet, hosts.ListenersRoute, nil, &all)
		return all, err
	}
	return n
}

// checkPort returns an error if another server on this host needs the port. Without a response of
// the scheduler it judges by the last one.
func (n *neighbours) checkPort(port int) error {
	if time.Since(n.fetched) > neighboursLife {
		if all, err := n.fetch(); err == nil {
			n.known = all
		}
		n.fetched = time.Now()
	}

	for _, l := range n.known.On(n.addr) {
		if l.Port == port {
			return fmt.Errorf("port %d belongs to the %s on this host: give the application another port", port, l.Role)
		}
	}
	return nil
}
