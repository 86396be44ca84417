package etcdupgrade

import (
	"context"
	"fmt"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// Prepare returns the format for a keyspace that is being created or loaded, and puts the feature
// level of that format in force. present is the format that its rows have, as from a backup.
func Prepare(ctx context.Context, api *admin.Client, keyspace string, present byte) (format byte, _ error) {
	list, _, err := api.Gateways(ctx)
	if err != nil {
		return 0, err
	}

	format = max(present, automaticFormat(list, keyspace))
	if format < etcdrow.OmittedValuesVersion {
		return format, nil
	}

	_, _, err = keyspaceadmin.New(api).PrepareUpgrade(ctx, keyspace)
	switch {
	case err == nil:
		return format, nil
	case !isRejection(err):
		return 0, err
	case present < format:
		return etcdrow.UpgradedVersion, nil
	}
	return 0, fmt.Errorf("its rows have a format that servers of 0.5.0 and earlier cannot read: %w", err)
}

// isRejection reports whether a server is too old for the level, or the caller may not raise it.
func isRejection(err error) bool {
	switch entry, _ := errcode.Of(err); entry.Code {
	case errcode.NoRoute, errcode.FailedPrecondition, errcode.PermissionDenied:
		return true
	}
	return false
}
