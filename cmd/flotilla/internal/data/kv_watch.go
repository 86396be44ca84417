package data

import (
	"context"
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyflags"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// watcher is one run of kv watch.
type watcher struct {
	*kvFlags
	con      *command.Console
	prefix   command.Prefix
	keysOnly bool
	times    watchTimes
	watch    client.Watch
	out      eventPrinter
}

func kvWatch(con *command.Console, f *kvFlags) *cobra.Command {
	w := &watcher{kvFlags: f, con: con}
	c := &cobra.Command{
		Use:        "watch [FROM [TO]]",
		SuggestFor: []string{"follow", "tail"},
		Short:      "Print the changes of the keys in a range",
		Long: `Print the changes of the keys from FROM up to, but not including, TO, of the keys that have a
prefix, or of one --key, until Ctrl-C or --until. There is no default timeout.

The changes of each key appear once, in the order of their commits. Raw keys have no history:
their watch begins with their contents, and repeats those after a lost connection.

A time is a timestamp, a time such as 2026-01-31T09:30:00Z, or a duration ago such as 5m.

With -o json the output has every event, including the positions at which --since can resume.
Use that form to keep a copy of the keys. See docs/build/watches.md.`,
		Example: `  flotilla kv watch --prefix order/
  flotilla kv watch --key leader --contents
  flotilla kv watch --since 10m --until now --transactions
  flotilla kv watch --prefix price/ --contents -o json`,
		Args: cobra.MaximumNArgs(2),
	}
	prefix := keyflags.Prefix(c.Flags())
	key := c.Flags().String("key", "", "watch only this key")
	c.Flags().Var(&w.times.since, "since", "begin after this time, or after a position of an earlier watch; implies --txn")
	c.Flags().Var(&w.times.until, "until", `end at this time, which may also be "now" or a duration ahead (+30s)`)
	c.Flags().BoolVar(&w.watch.Contents, "contents", false, "begin with the keys that exist")
	c.Flags().BoolVar(&w.watch.Transactions, "transactions", false, "print whole transactions in commit order; implies --txn")
	c.Flags().BoolVar(&w.keysOnly, "keys-only", false, "omit the values")
	c.RunE = func(_ *cobra.Command, args []string) (err error) {
		if f.at.Given() {
			return command.Usage(errors.New("--at is not for a watch: give --since, and --contents for the keys at that time"))
		}
		if w.watch.From, w.watch.To, err = keyflags.ParseRange(*prefix, args...); err != nil {
			return err
		}
		if c.Flags().Changed("key") {
			if len(args) > 0 || c.Flags().Changed("prefix") {
				return command.Usage(errors.New("give --key or a range, not both"))
			}
			keys, err := f.parseKeys(*key)
			if err != nil {
				return err
			}
			w.watch.From, w.watch.To = client.KeyRange(keys[0])
		}
		if to := string(w.watch.To); to != "" && to <= string(w.watch.From) {
			return command.Usage(errors.New("the range is empty: FROM must be before TO"))
		}
		w.prefix = command.Prefix(*prefix)
		f.txn = f.txn || w.times.since.given() || w.watch.Transactions
		f.WaitLong(c, command.NoTimeLimit)
		return w.end(f.OnEitherSite().WithClients(f.Timeout, client.Options{}, w.run))
	}
	return c
}

// run chooses the kind of keys and the times, and watches.
func (w *watcher) run(ctx context.Context, s *scheduler.Client, c *client.Client) error {
	now, err := c.Now(ctx)
	if err != nil {
		return err
	}
	for _, bound := range []*watchTime{&w.times.since, &w.times.until} {
		if err := bound.moment.CheckClock(ctx, now, c.Now); err != nil {
			return err
		}
	}
	if w.watch.After, w.watch.Until, err = w.times.resolve(now); err != nil {
		return command.Usage(err)
	}
	is, err := w.kindOfKeys(ctx, s, c)
	if err != nil {
		return err
	}
	if is == kind.Raw && w.txn {
		return command.Advise(command.HoldsRawKeys(w.keyspace, ", which have no history and no transactions"),
			"drop --txn, --since and --transactions")
	}
	if !w.txn && is != kind.Transactional {
		err = w.prefix.CheckDuring(ctx, w.con, w.keyFinder(c, false), func(ctx context.Context) error { return w.followRaw(ctx, s, c, is) })
		if !errors.Is(err, errNowTransactional) {
			return err
		}
		w.watch.After.Time = now
	}
	return w.prefix.CheckDuring(ctx, w.con, w.keyFinder(c, true), func(ctx context.Context) error { return w.follow(ctx, s, c) })
}

// follow prints the events of transactional keys.
func (w *watcher) follow(ctx context.Context, s *scheduler.Client, c *client.Client) error {
	w.out = eventPrinter{
		con: w.con, watch: w.watch, json: w.JSON(), keysOnly: w.keysOnly,
		recordedSince: func() client.Timestamp { return w.recordedSince(ctx, s) },
	}
	for e, err := range c.Watch(ctx, w.watch) {
		if err != nil {
			return err
		}
		if err := w.out.print(e); err != nil {
			return err
		}
	}
	return nil
}

// recordedSince returns 0 if the scheduler does not tell. The reset is then printed like any other.
func (w *watcher) recordedSince(ctx context.Context, s *scheduler.Client) client.Timestamp {
	var feeds struct {
		Since uint64 `json:"since,string"`
	}
	_ = w.AtLeader(ctx, s, func(api *admin.Client) error { // an error leaves 0
		_, err := api.Do(ctx, http.MethodGet, "/pd/api/v1/flotilla/feeds", nil, &feeds)
		return err
	})
	return client.Timestamp(feeds.Since)
}

// errNowTransactional ends the raw watch of a new cluster whose first write is a transaction.
var errNowTransactional = errors.New("the cluster has become transactional")

// followRaw prints the events of raw keys, up to the first mark at or after --until.
func (w *watcher) followRaw(ctx context.Context, s *scheduler.Client, c *client.Client, is kind.Kind) error {
	w.noteTransactionalKeys(ctx, w.con, c, w.watch.From, w.watch.To)
	w.out = eventPrinter{con: w.con, watch: client.Watch{Raw: true, Until: w.watch.Until}, json: w.JSON(), keysOnly: w.keysOnly}
	for e, err := range c.Watch(ctx, client.Watch{From: w.watch.From, To: w.watch.To, Raw: true}) {
		if e.Kind == client.EventResolved && is == kind.Undecided { // the mark must not pass a first transaction
			if is, err = w.kindOfKeys(ctx, s, c); err != nil {
				is = kind.Undecided
				continue
			}
		}
		if is == kind.Transactional || command.WrongKind(err) {
			return errNowTransactional
		}
		if err != nil {
			return err
		}
		if err := w.out.print(e); err != nil || w.watch.Until != 0 && e.Position.Time >= w.watch.Until {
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
	case errors.As(err, new(*client.Canceled)) && errors.Is(err, context.DeadlineExceeded):
		err = command.Advise(outOfTime(), "a longer --timeout, or --until to end without an error")
	}
	w.out.notePosition()
	if errors.As(err, new(*command.Signaled)) && !w.times.until.given() {
		return nil // the only way to end such a watch
	}
	return err
}
