package offline

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/node"
)

// Rows returns the command recover rows.
func Rows(con *command.Console, f *command.Format) *cobra.Command {
	var o node.FsckOptions
	c := &cobra.Command{
		Use:   "rows --data-dir DIR --region ID",
		Short: "Print the keys and values of a stopped store's replica",
		Long: `Print the keys and values of a replica on a stopped store. The command changes nothing.

The output has the same format as that of flotilla kv scan. The store must have shut down
cleanly. If it was killed, start it and stop it again first.`,
		Args: cobra.NoArgs,
	}
	c.Flags().StringVar(&o.Dir, "data-dir", "", "data directory of the stopped store")
	c.Flags().Uint64Var(&o.Region, "region", 0, "ID of the region")
	c.RunE = func(*cobra.Command, []string) error {
		if o.Dir == "" || o.Region == 0 {
			return command.Usage(errors.New("give --data-dir and --region"))
		}
		release, _, err := node.LockStopped(o.Dir)
		if err != nil {
			return err
		}
		defer release()
		if o.Scratch, err = os.MkdirTemp("", "flotilla-rows-"); err != nil {
			return err
		}
		defer os.RemoveAll(o.Scratch)
		out := bufio.NewWriter(con.Out)
		buffered := &command.Console{Out: out}
		err = node.Rows(context.Background(), o, func(key, value []byte) error {
			text := command.Printable(value)
			if f.JSON() {
				return buffered.PrintJSON(command.Pair{Key: command.Printable(key), Value: &text})
			}
			_, err := out.WriteString(con.Readable(command.Printable(key)) + "\t" + con.Readable(text) + "\n")
			return err
		})
		if none := new(node.NoReplica); errors.As(err, &none) {
			return command.NotFound(fmt.Sprintf("region %d in %s", o.Region, o.Dir))
		}
		return errors.Join(err, out.Flush())
	}
	return c
}
