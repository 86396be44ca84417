package backup

import (
	"cmp"
	"context"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/security"
)

// Cluster says how to reach a cluster.
type Cluster struct {
	Endpoints []string      // of the scheduler, as host:port
	TLS       *security.TLS // nil means plaintext

	// ConnectTimeout limits the first contact with the scheduler. The default is 10 seconds. Later, a
	// job waits for over a minute for a cluster that does not serve it.
	ConnectTimeout time.Duration
}

func (c Cluster) connect(ctx context.Context) (*remote.Connection, error) {
	return remote.Connect(ctx, c.Endpoints, cmp.Or(c.TLS, new(security.TLS)), cmp.Or(c.ConnectTimeout, 10*time.Second))
}
