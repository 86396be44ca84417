package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// clusterFlags are the flags that all commands of this package have.
type clusterFlags struct{ command.Flags }

// asUsage turns the scheduler's rejection of a malformed request into a usage error.
func asUsage(err error) error {
	var refused *admin.Error
	if errors.As(err, &refused) && refused.StatusCode == http.StatusBadRequest {
		return command.Usage(errors.New(refused.Message))
	}
	return err
}

// oneOrAll returns the only argument, or "all".
func oneOrAll(args []string) string {
	if len(args) == 0 || args[0] == "" {
		return "all"
	}
	return args[0]
}

// withStore calls do with a client of a store's status port.
func (f *clusterFlags) withStore(id uint64, do func(context.Context, *admin.Client) error) error {
	return f.WithScheduler(func(ctx context.Context, s *scheduler.Client) error {
		stores, err := s.GetAllStores(ctx)
		if err != nil {
			return err
		}
		at := slices.IndexFunc(stores, func(m *metapb.Store) bool { return m.Id == id })
		if at < 0 {
			return command.NotFound(fmt.Sprintf("store %d", id))
		}
		if stores[at].StatusAddress == "" {
			return command.NotMet(fmt.Sprintf("store %d has no status address (server.status-addr)", id))
		}
		return f.WithAPIAt(stores[at].StatusAddress, func(api *admin.Client) error { return do(ctx, api) })
	})
}
