package transfers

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
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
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

// Command returns the command transfers.
func Command(con *command.Console) *cobra.Command {
	f := &transfersFlags{}
	c := &cobra.Command{
		Use:   "transfers",
		Short: "Show, limit and cancel transfers of replicas",
		Long: `List the replicas that are on their way to a store, with their progress or what they wait for.

FROM is the store that loses its replica afterwards. The bytes come from SENDER, the store of the
region's leader. On a terminal the list is redrawn every second until you press Ctrl-C. See
docs/operate/transfers.md.`,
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
			list, raw, _, err := f.fetch()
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

// fetch returns the list, and the address of the leader that made it.
func (f *transfersFlags) fetch() (list *admin.Transfers, raw json.RawMessage, leader string, err error) {
	err = f.WithScheduler(func(ctx context.Context, s *scheduler.Client) error {
		if leader, err = s.LeaderAddr(ctx); err != nil {
			return err
		}
		return f.WithAPIAt(leader, func(api *admin.Client) error {
			list, raw, err = api.Transfers(ctx, f.most)
			return asUsage(err)
		})
	})
	return list, raw, leader, err
}

// watchTransfers shows the list every second until a signal. Once it has shown one, it outlasts a
// scheduler that does not answer.
func watchTransfers(con *command.Console, f *transfersFlags, redraw bool) error {
	ctx, stop := command.UntilSignal(context.Background(), nil)
	defer stop()
	given := command.SplitList(f.Scheduler)
	for shown := ""; ; {
		list, raw, leader, err := f.fetch()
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
		if err == nil {
			f.Scheduler = strings.Join(append(given, leader), ",")
		}
		if redraw || text.String() != shown {
			shown = text.String()
			if err := printRefreshed(con, f, redraw, shown); err != nil {
				return err
			}
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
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
