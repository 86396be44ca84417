package command

import (
	"context"
	"fmt"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// ErrNotServing matches the error of CheckServing for a standby or a demoted cluster.
var ErrNotServing = NotMet("its keys must not change")

// CheckServing returns an error unless the cluster serves applications. A command must call it before
// it writes with client.Options.AllKeyspaces, which the stores of a standby cannot tell from the
// follower's. Such a write would make the standby differ from its source.
func CheckServing(ctx context.Context, s *scheduler.Client) error {
	catalog, err := s.Catalog(ctx)
	if err != nil {
		return err
	}

	switch catalog.Standby.Role {
	case keyspace.Serving:
		return nil
	case keyspace.Demoted:
		return Advise(fmt.Errorf("this cluster is demoted, and %w", ErrNotServing),
			"the same command in the cluster that has taken its place, or after flotilla standby resume")
	}
	return Advise(fmt.Errorf("this cluster is a standby, and %w", ErrNotServing),
		"the same command at its source, or after flotilla standby promote")
}

// NoteRole remarks that the cluster serves no application, for a command whose output suggests that it
// does. It ignores errors, because the remark must not make that command fail.
func NoteRole(ctx context.Context, con *Console, api *admin.Client) {
	switch shown, _, err := api.Standby(ctx); {
	case err != nil, shown.Role == admin.RoleServing:
	case shown.Role == admin.RoleDemoted:
		con.Notef("this cluster is demoted, and serves no application; see flotilla status")
	default:
		con.Notef("this cluster is a standby, and serves no application until it is promoted; see flotilla status")
	}
}
