package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func transfersLimit(con *command.Console, f *command.Flags) *cobra.Command {
	c := &cobra.Command{
		Use:   "limit [STORE]",
		Short: "Show or set the bandwidth and concurrency of transfers",
		Long: `Show or set how fast stores send and receive replicas, and how many at once. Without STORE, a
change applies to every store, also to those that join later.

The limits are stored, apply to running transfers, and replace those in the stores' configuration
until --reset. They also apply to repairs. See docs/run/balance.md#limit-transfers.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			req, changes, err := parseTransferLimit(c, args)
			if err != nil {
				return err
			}
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				var list []admin.StoreTransferLimits
				var raw json.RawMessage
				if changes {
					list, raw, err = api.LimitTransfers(ctx, req)
				} else {
					list, raw, err = api.TransferLimits(ctx)
				}
				if err != nil {
					return asUsage(err)
				}
				if req.Store == 0 {
					return con.PrintResult(&f.Format, raw, func() { printTransferLimits(con.Out, list) })
				}
				if list = slices.DeleteFunc(list, func(l admin.StoreTransferLimits) bool { return l.StoreID != req.Store }); len(list) == 0 {
					return command.NotFound(fmt.Sprintf("store %d", req.Store))
				}
				return con.PrintResult(&f.Format, list, func() { printTransferLimits(con.Out, list) })
			})
		},
	}
	c.Flags().String("rate", "", "bytes per second of a store, such as 50MiB; 0 means no limit")
	c.Flags().Int("at-once", 0, "transfers of a store at the same time, up to 64; 0 pauses new ones")
	c.Flags().String("direction", "", "change only send or receive, instead of both")
	c.Flags().Bool("reset", false, "delete the stored limits")
	return c
}

// parseTransferLimit returns the request of a command line, and whether it changes anything.
func parseTransferLimit(c *cobra.Command, args []string) (req admin.TransferLimitRequest, changes bool, err error) {
	store, err := command.ParseIDs(args)
	if err != nil {
		return req, false, err
	}
	flags := c.Flags()
	req.Store = cmp.Or(store...)
	req.Direction, _ = flags.GetString("direction")
	req.Reset, _ = flags.GetBool("reset")
	if n, _ := flags.GetInt("at-once"); flags.Changed("at-once") {
		req.AtOnce = &n
	}
	if text, _ := flags.GetString("rate"); flags.Changed("rate") {
		var rate quantity.Size
		if err := rate.UnmarshalText([]byte(strings.TrimSuffix(text, "/s"))); err != nil {
			return req, false, command.Usage(fmt.Errorf("--rate %q is %w", text, err))
		}
		req.BytesPerSecond = new(int64(rate))
	}
	sets := req.AtOnce != nil || req.BytesPerSecond != nil
	switch {
	case sets && req.Reset:
		err = command.Usage(errors.New("--reset excludes --rate and --at-once"))
	case flags.Changed("direction") && req.Direction != "send" && req.Direction != "receive":
		err = command.Usage(fmt.Errorf("--direction %q is not send or receive", req.Direction))
	case req.Direction != "" && !sets && !req.Reset:
		err = command.Usage(errors.New("--direction needs --rate, --at-once or --reset"))
	}
	return req, sets || req.Reset, err
}

func printTransferLimits(w io.Writer, list []admin.StoreTransferLimits) {
	t := command.NewTable(w, "store", "send rate", "sends at once", "receive rate", "receives at once", "note")
	for _, l := range list {
		t.AppendRow(table.Row{l.StoreID, rateLimit(l.Send), atOnceLimit(l.Send), rateLimit(l.Receive), atOnceLimit(l.Receive), l.Note})
	}
	t.Render()
}

func rateLimit(l admin.TransferLimit) string {
	if l.BytesPerSecond == 0 {
		return fmt.Sprintf("no limit (%s)", l.RateFrom)
	}
	return fmt.Sprintf("%s (%s)", transferRate(l.BytesPerSecond), l.RateFrom)
}

func atOnceLimit(l admin.TransferLimit) string {
	if l.AtOnce == 0 {
		return fmt.Sprintf("paused (%s)", l.AtOnceFrom)
	}
	return fmt.Sprintf("%d (%s)", l.AtOnce, l.AtOnceFrom)
}
