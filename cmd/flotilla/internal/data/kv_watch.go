package data

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// watcher is one run of kv watch.
type watcher struct {
	*kvFlags
	times watchTimes
	watch client.Watch
	out   eventPrinter
}

func kvWatch(con *command.Console, f *kvFlags) *cobra.Command {
	w := &watcher{kvFlags: f, out: eventPrinter{con: con}}
	c := &cobra.Command{
		Use:        "watch [FROM [TO]]",
		SuggestFor: []string{"follow", "tail"},
		Short:      "Print the changes of the keys in a range",
		Long: `Print the changes of the keys from FROM up to, but not including, TO, or of the keys that have a
prefix, until Ctrl-C or --until. There is no default timeout.

The changes of each key appear once, in the order of their commits. Raw keys have no history:
their watch begins with their contents, and repeats those after a lost connection.

A time is a timestamp, a time such as 2026-01-31T09:30:00Z, or a duration ago such as 5m.

With -o json the output has every event, including the positions at which --since can resume.
Use that form to keep a copy of the keys. See docs/use/watch.md.`,
		Example: `  flotilla kv watch --prefix order/
  flotilla kv watch --since 10m --until now --transactions
  flotilla kv watch --prefix price/ --contents -o json`,
		Args: cobra.MaximumNArgs(2),
	}
	prefix := prefixFlag(c)
	c.Flags().Var(&w.times.since, "since", "begin after this time, or after a position of an earlier watch; implies --txn")
	c.Flags().Var(&w.times.until, "until", `end at this time, which may also be "now" or a duration ahead (+30s)`)
	c.Flags().BoolVar(&w.watch.Contents, "contents", false, "begin with the keys that exist")
	c.Flags().BoolVar(&w.watch.Transactions, "transactions", false, "print whole transactions in commit order; implies --txn")
	c.Flags().BoolVar(&w.out.keysOnly, "keys-only", false, "omit the values")
	c.RunE = func(_ *cobra.Command, args []string) (err error) {
		if f.at.Given() {
			return command.Usage(errors.New("--at is not for a watch: give --since, and --contents for the keys at that time"))
		}
		if w.watch.From, w.watch.To, err = parseRange(*prefix, args...); err != nil {
			return err
		}
		if to := string(w.watch.To); to != "" && to <= string(w.watch.From) {
			return command.Usage(errors.New("the range is empty: FROM must be before TO"))
		}
		f.txn = f.txn || w.times.since.given() || w.watch.Transactions
		f.WaitLong(c, command.NoTimeLimit)
		return w.end(f.WithClients(f.Timeout, client.Options{}, w.run))
	}
	return c
}

// run chooses the kind of keys and the times, and watches.
func (w *watcher) run(ctx context.Context, s *scheduler.Client, c *client.Client) error {
	now, err := c.Now(ctx)
	if err != nil {
		return err
	}
	if w.watch.After, w.watch.Until, err = w.times.resolve(now); err != nil {
		return command.Usage(err)
	}
	is, err := w.kindOfKeys(ctx, s, c)
	if err != nil {
		return err
	}
	if is == kind.Raw && w.txn {
		return command.Advise(errcode.New(errcode.WrongDataKind, "this cluster holds raw keys, which have no history and no transactions"),
			"drop --txn, --since and --transactions")
	}
	if !w.txn && is != kind.Transactional {
		w.noteTransactionalKeys(ctx, w.out.con, c, w.watch.From, w.watch.To)
		err := w.follow(ctx, c, client.Watch{From: w.watch.From, To: w.watch.To, Raw: true})
		if is == kind.Raw || !command.WrongKind(err) {
			return err
		}
		w.watch.After.Time = now // the cluster's first write has come since, and is a transaction
	}
	if w.watch.After.Time != 0 {
		w.out.recordedSince = func() client.Timestamp {
			since, _ := s.EnableFeeds(ctx) // without it, the reset is printed like any other
			return client.Timestamp(since)
		}
	}
	return w.follow(ctx, c, w.watch)
}

// follow prints the events of a watch. It applies --until to raw keys, which the client does not.
func (w *watcher) follow(ctx context.Context, c *client.Client, watch client.Watch) error {
	w.out.json, w.out.watch = w.JSON(), watch
	for e, err := range c.Watch(ctx, watch) {
		if err != nil && ctx.Err() != nil {
			return command.Advise(outOfTime(), "a longer --timeout, or --until to end without an error")
		}
		if err == nil {
			err = w.out.print(e)
		}
		if err != nil || e.Kind == client.EventResolved && w.watch.Until != 0 && e.Position.Time >= w.watch.Until {
			return err
		}
	}
	return nil
}

// end tells the user how to continue, and returns the command's error.
func (w *watcher) end(err error) error {
	const beginAgain = "--contents without --since, to begin with the present keys"
	switch {
	case errors.Is(err, client.ErrTooOld):
		return command.Advise(err, "a --since after the safe point in flotilla gc show, or "+beginAgain)
	case errors.Is(err, client.ErrOtherCluster):
		return command.Advise(err, "the --scheduler of that cluster, or "+beginAgain)
	}
	w.out.notePosition()
	if errors.As(err, new(*command.Signaled)) && !w.times.until.given() {
		return nil // the only way to end such a watch
	}
	return err
}
