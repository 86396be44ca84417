package locks

import (
	"context"

	"github.com/flotillakv/flotilla/kv/client"
)

// WithClient calls do with a client of all keyspaces, for the scheduler's other work on the stores.
func (e *Ender) WithClient(ctx context.Context, do func(context.Context, *client.Client) error) error {
	return e.withClient(ctx, do)
}
