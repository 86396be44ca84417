package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func storeCompact(con *command.Console) *cobra.Command {
	f := &clusterFlags{}
	c := &cobra.Command{
		Use:   "compact ID",
		Short: "Compact a store to reclaim disk space",
		Long: `Compact a store's engine to reclaim the disk space of deleted rows, and wait until it is done.

A store automatically compacts the ranges in which many rows were deleted. This command also
reclaims the rest. It may rewrite all of the store's files, which slows requests down, so
compact one store at a time.

Compaction does not delete old versions; garbage collection does that. If the command is
interrupted, the store stops compacting, and the space reclaimed so far stays free. See
docs/run/disk-space.md#compact-a-store.`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			id, err := command.ParseIDs(args)
			if err != nil {
				return err
			}
			return f.withStore(id[0], func(ctx context.Context, api *admin.Client) error { return compact(ctx, con, f, api, id[0]) })
		},
	}
	f.Add(c)
	f.SetDefaultTimeout(c, time.Hour)
	return c
}

func compact(ctx context.Context, con *command.Console, f *clusterFlags, api *admin.Client, store uint64) error {
	var done struct {
		Before float64 `json:"bytes_before"`
		After  float64 `json:"bytes_after"`
	}
	raw, err := api.Do(ctx, http.MethodPost, fmt.Sprintf("/stores/%d/compact", store), nil, &done)
	var (
		refused *admin.Error
		broken  *net.OpError
	)
	switch {
	case errors.As(err, &refused) && refused.StatusCode == http.StatusInsufficientStorage:
		return command.Advise(command.NotMet(refused.Message), "delete a range, free other space on that disk, or enlarge it")
	case errors.As(err, &refused) && refused.StatusCode == http.StatusForbidden:
		return command.Advise(err, "a certificate whose name is in security.cert-admin-cn of the store")
	case errors.Is(err, context.DeadlineExceeded):
		return command.OutOfTime(fmt.Sprintf("store %d was still compacting after %v; it stops, and keeps what it has gained", store, f.Timeout))
	case errors.As(err, &broken) && broken.Op == "dial":
		return &admin.Error{StatusCode: http.StatusServiceUnavailable, Message: fmt.Sprintf("the status port of store %d is unreachable: %v", store, broken)}
	case err != nil:
		return err
	}
	return con.PrintResult(&f.Format, raw, func() {
		fmt.Fprintf(con.Out, "store %d is compacted: its engine took %s, and now takes %s\n", store, units.BytesSize(done.Before), units.BytesSize(done.After))
	})
}
