package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// How many transfers the command lists by default. A terminal shows few, so that the total stays on
// the screen.
const (
	listedTransfers  = 1000
	redrawnTransfers = 16
)

// transfersFlags are the flags of transfers.
type transfersFlags struct {
	command.Flags
	once, watch bool
	most        int
}

// Transfers returns the command transfers.
func Transfers(con *command.Console) *cobra.Command {
	f := &transfersFlags{}
	c := &cobra.Command{
		Use:   "transfers",
		Short: "Show, limit and cancel transfers of replicas",
		Long: `List the replicas that are on their way to a store, with their progress or what they wait for.

FROM is the store that loses its replica afterwards. The bytes come from SENDER, the store of the
region's leader. On a terminal the list is redrawn every second until you press Ctrl-C. See
docs/run/balance.md#watch-or-cancel-a-transfer.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error {
			if f.once && f.watch {
				return command.Usage(errors.New("--once and --watch exclude each other"))
			}
			redraw := con.CanRedraw() && !f.JSON() && !f.once
			if redraw && !c.Flags().Changed("max") {
				f.most = redrawnTransfers
			}
			if redraw || f.watch {
				return watchTransfers(con, f, redraw)
			}
			list, raw, err := f.fetch(false)
			if err != nil {
				return err
			}
			return con.PrintResult(&f.Format, raw, func() { printTransfers(con.Out, list) })
		},
	}
	f.Add(c)
	c.Flags().BoolVar(&f.once, "once", false, "print the list once, also on a terminal")
	c.Flags().BoolVar(&f.watch, "watch", false, "print the list whenever it changes, also to a file or as JSON")
	c.Flags().IntVar(&f.most, "max", listedTransfers, "transfers to list at most; a redrawn list has 16 unless this is set")
	c.AddCommand(transfersLimit(con, &f.Flags), transfersCancel(con, &f.Flags))
	return c
}

// fetch returns the list. With learn it also adds the schedulers' addresses to the flag, so that a
// watch survives the loss of the one that the user has named.
func (f *transfersFlags) fetch(learn bool) (list *admin.Transfers, raw json.RawMessage, err error) {
	err = f.WithAPI(func(ctx context.Context, api *admin.Client) error {
		if list, raw, err = api.Transfers(ctx, f.most); err != nil || !learn {
			return asUsage(err)
		}
		members, _, err := api.Members(ctx)
		if err != nil {
			return err
		}
		for _, m := range members.Members {
			f.Scheduler = strings.Join(append(command.SplitList(f.Scheduler), m.ClientURLs...), ",")
		}
		return nil
	})
	return list, raw, err
}

// watchTransfers shows the list every second until a signal. Once it has shown one, it outlasts a
// scheduler that does not answer.
func watchTransfers(con *command.Console, f *transfersFlags, redraw bool) error {
	ctx, stop := command.UntilSignal(context.Background(), nil)
	defer stop()
	for shown := ""; ; {
		list, raw, err := f.fetch(shown == "")
		var text bytes.Buffer
		switch {
		case ctx.Err() != nil, command.ExitCode(err) > 128:
			return nil
		case err != nil && shown == "":
			return err
		case err != nil && f.JSON():
			_ = json.NewEncoder(&text).Encode(map[string]string{"error": err.Error()}) // a buffer does not fail
		case err != nil:
			fmt.Fprintln(&text, command.Describe(err, "flotilla transfers"))
		case f.JSON():
			_ = json.NewEncoder(&text).Encode(raw) // it has been decoded
		default:
			printTransfers(&text, list)
		}
		if redraw || text.String() != shown {
			shown = text.String()
			if err := printRefreshed(con, f, redraw, shown); err != nil {
				return err
			}
		}
		if env.Real().Sleep(ctx, time.Second) != nil {
			return nil
		}
	}
}

func printRefreshed(con *command.Console, f *transfersFlags, redraw bool, text string) error {
	if redraw {
		con.ClearScreen()
	}
	if !f.JSON() {
		text = fmt.Sprintf("--- %s\n%s", time.Now().Format(time.DateTime), text)
	}
	_, err := fmt.Fprint(con.Out, text)
	return err
}
