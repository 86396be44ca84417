package etcdupgrade

import (
	"context"
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// Prepare returns the format for a keyspace that is being created or loaded, and puts the feature
// level of that format in force. present is the format that its rows have, as from a backup.
func Prepare(ctx context.Context, pd *scheduler.Client, api *admin.Client, keyspace string, present byte) (format byte, _ error) {
	list, _, err := api.Gateways(ctx)
	if err != nil {
		return 0, err
	}

	format = max(present, automaticFormat(list, keyspace))
	switch err := RequireLevel(ctx, pd, api, keyspace, format); {
	case err == nil:
		return format, nil
	case isRejection(err) && present < format:
		return etcdrow.UpgradedVersion, nil
	default:
		return 0, err
	}
}

// RequireLevel puts the feature level in force that a format needs. Only an administrator may raise
// the level, so RequireLevel first looks whether that is necessary.
func RequireLevel(ctx context.Context, pd *scheduler.Client, api *admin.Client, keyspace string, format byte) error {
	if format < etcdrow.OmittedValuesVersion {
		return nil
	}
	described, err := pd.GetClusterConfig(ctx)
	if err != nil || extpb.Cluster(described).LevelInForce() >= feature.Floor {
		return err
	}

	_, _, err = keyspaceadmin.New(api).PrepareUpgrade(ctx, keyspace)
	if isRejection(err) {
		return fmt.Errorf("its rows have a format that servers of 0.5.0 and earlier cannot read, "+
			"so an administrator must run the command after all servers are upgraded: %w", err)
	}
	return err
}

// isRejection reports whether a server is too old for the level, or the caller may not raise it.
func isRejection(err error) bool {
	switch entry, _ := errcode.Of(err); entry.Code {
	case errcode.NoRoute, errcode.FailedPrecondition, errcode.PermissionDenied:
		return true
	}
	return false
}
