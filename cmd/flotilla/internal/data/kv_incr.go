package data

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyflags"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/script"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// sumJSON is the outcome of an increment.
type sumJSON struct {
	command.Pair
	*commitJSON
}

func kvIncrement(con *command.Console, f *kvFlags) *cobra.Command {
	c := &cobra.Command{
		Use:        "incr KEY [DELTA]",
		SuggestFor: []string{"increment", "decr", "add"},
		Short:      "Add to the number in a transactional key",
		Long: `Add 1, or DELTA, to the number that a transactional key holds, and print the sum.

Both are decimal integers of 64 bits, and may be negative. A missing key counts as 0. A key that
expires keeps its deadline. Concurrent increments wait for each other, so none is lost.`,
		Example: `  flotilla kv incr visits
  flotilla kv incr stock/tea -3`,
		DisableFlagParsing: true, // cobra would take -3 for a flag
		Args:               parseIncrementFlags,
	}
	f.addPrintCommit(c)
	c.RunE = func(*cobra.Command, []string) error {
		args := c.Flags().Args()
		keys, badKey := f.parseKeys(args[0])
		delta, badDelta := keyflags.ParseDelta(args[1:])
		if err := cmp.Or(f.checkWrite(), badKey, badDelta); err != nil {
			return err
		}

		run := func(ctx context.Context, s *scheduler.Client, c *client.Client) error {
			if err := f.checkIncrement(ctx, s, c); err != nil {
				return err
			}
			return f.increment(ctx, con, c, keys[0], delta)
		}
		return f.OnEitherSite().WithClients(f.Timeout, client.Options{}, run)
	}
	return c
}

func parseIncrementFlags(c *cobra.Command, words []string) error {
	flags := c.Flags()
	isFlag := func(i int) bool {
		rest, dash := strings.CutPrefix(words[i], "-")
		return dash && rest != "" && !unicode.IsDigit(rune(rest[0]))
	}
	if err := flags.Parse(command.FlagsFirst(flags, words, isFlag)); err != nil {
		return err
	}

	switch {
	case flags.Changed("help"):
		return pflag.ErrHelp
	case flags.NArg() < 1 || flags.NArg() > 2:
		return errors.New("give KEY, and optionally DELTA")
	}
	return nil
}

// checkIncrement returns an error unless the command works on transactional keys.
func (f *kvFlags) checkIncrement(ctx context.Context, s *scheduler.Client, c *client.Client) error {
	switch is, err := f.kindOfKeys(ctx, s, c); {
	case err != nil:
		return err
	case is == kind.Raw:
		err = errcode.New(errcode.WrongDataKind, "incr needs transactional keys, and these keys are raw")
		return command.Advise(err, "get the number, and write the sum with cas")
	case !f.txn && !command.UsesTransactions(f.keyspace, is):
		err = errcode.New(errcode.WrongDataKind, "incr needs transactional keys, and the default here is raw")
		return command.Advise(err, "add --txn")
	}
	return nil
}

func (f *kvFlags) increment(
	ctx context.Context, con *command.Console, c *client.Client, key []byte, delta int64,
) error {
	f.mode.Pessimistic = true
	var sum int64
	at, err := f.runner(c).Run(ctx, func(t *transaction.Attempt) (err error) {
		sum, err = t.Increment(ctx, key, delta)
		return err
	})
	if err != nil {
		return err
	}

	text := strconv.FormatInt(sum, 10)
	if f.JSON() {
		return con.PrintJSON(sumJSON{command.Pair{Key: command.Printable(key), Value: &text}, f.commitFields(at)})
	}

	show := f.printer(con).PrintValue
	if f.InShell() {
		show = f.printer(con).Print
	}
	if err := show(script.Row{Entry: client.Entry{Key: key, Value: []byte(text)}}); err != nil {
		return err
	}
	return printCommit(con, f, at)
}
