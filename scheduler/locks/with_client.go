package locks

import (
	"context"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

// WithClient calls do with a client of all keyspaces, for the scheduler's other work on the stores.
func (e *Ender) WithClient(ctx context.Context, do func(context.Context, *client.Client) error) error {
	return e.withClient(ctx, do)
}

// Kind tells a client of all keyspaces which API its raw requests need.
func (l locator) Kind(context.Context) (kind.Kind, error) { return l.e.Cluster.Kind(), nil }
