package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

const (
	// followWait is how long one request of --follow waits for an event.
	followWait = 5 * time.Second

	// followPause is the time between two attempts to reach a leader.
	followPause = 200 * time.Millisecond
)

type eventFlags struct {
	clusterFlags
	query  admin.EventQuery // its filters
	follow bool
	limit  int
	after  uint64
	since  time.Duration
}

// Events returns the command events.
func Events(con *command.Console) *cobra.Command {
	f := &eventFlags{}
	c := &cobra.Command{
		Use:   "events",
		Short: "Show the audit log of the cluster",
		Long: `Show what has happened in the cluster, when, and who asked for it, oldest first.

The schedulers keep the last 10,000 events. With -o json, each event is one line. See
docs/run/audit-log.md#read-the-audit-log.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if !f.follow { // like tail -f, --follow begins with the newest events
				f.limit = con.Limit(c, f.limit)
			}
			if err := f.check(c); err != nil {
				return err
			}
			return showEvents(con, f)
		},
	}
	f.Add(c)
	flags := c.Flags()
	flags.BoolVarP(&f.follow, "follow", "f", false, "keep printing new events until interrupted")
	flags.IntVar(&f.limit, "limit", 50, "number of the newest events to show"+command.LimitHelp+" without --follow")
	flags.Uint64Var(&f.after, "after", 0, "show all events after the one with this id")
	flags.DurationVar(&f.since, "since", 0, "show all events of this recent period, such as 2h or 7d")
	flags.StringSliceVar(&f.query.Kinds, "kind", nil, "show only these kinds: "+strings.Join(admin.EventKinds(), ", "))
	flags.Uint64Var(&f.query.Store, "store", 0, "show only the events of the store with this id")
	flags.StringVar(&f.query.Certificate, "certificate", "", "show only the events caused by this common name")
	return c
}

// check validates the flags, and completes the query.
func (f *eventFlags) check(c *cobra.Command) error {
	given := c.Flags().Changed
	switch {
	case f.limit < 0:
		return command.Usage(fmt.Errorf("--limit %d is negative", f.limit))
	case given("since") && f.since <= 0:
		return command.Usage(fmt.Errorf("--since %v is not positive", f.since))
	case given("store") && f.query.Store == 0:
		return command.Usage(errors.New("--store 0 is not an id"))
	case given("after") && given("limit"):
		return command.Usage(errors.New("--after shows all later events, and excludes --limit"))
	}
	if given("since") {
		f.query.Since = time.Now().Add(-f.since)
	}
	if given("after") || f.limit == 0 || given("since") && !given("limit") {
		f.query.After = &f.after
	}
	return nil
}

// eventPrinter prints the log page by page. Its query always names the next page, so a request that
// fails can be repeated at any leader.
type eventPrinter struct {
	con     *command.Console
	f       *eventFlags
	query   admin.EventQuery
	started bool // a page has arrived
	headed  bool
}

func showEvents(con *command.Console, f *eventFlags) error {
	p := &eventPrinter{con: con, f: f, query: f.query}
	if err := p.catchUp(f.WithAPI); err != nil {
		return asUsage(err)
	}
	if f.follow {
		return p.follow()
	}
	if !p.headed && !f.JSON() {
		con.Notef("no events")
	}
	return nil
}

// catchUp prints the events that the log has now. Each page has its own time-out, because printing
// takes as long as the reader of the output likes.
func (p *eventPrinter) catchUp(withAPI func(func(context.Context, *admin.Client) error) error) (err error) {
	for more := true; more && err == nil; {
		err = withAPI(func(ctx context.Context, api *admin.Client) (err error) {
			if p.f.follow {
				p.learnMembers(ctx, api)
			}
			if p.query.After == nil {
				more = false
				return p.printNewest(ctx, api)
			}
			more, err = p.printNext(ctx, api)
			return err
		})
	}
	return err
}

func (p *eventPrinter) printNewest(ctx context.Context, api *admin.Client) error {
	var all []admin.Event
	for q := p.query; len(all) < p.f.limit; q.Before = all[0].ID {
		q.Limit = min(p.f.limit-len(all), admin.MaxEventLimit)
		page, _, err := api.Events(ctx, q)
		if err != nil {
			return err
		}
		if q.Before == 0 {
			p.query.After, p.started = &page.Next, true
		}
		if all = append(page.Events, all...); !page.More || len(all) == 0 {
			break
		}
	}
	return p.print(all)
}

// printNext prints the page after the last one, and reports whether another follows at once.
func (p *eventPrinter) printNext(ctx context.Context, api *admin.Client) (more bool, err error) {
	p.query.Limit = admin.MaxEventLimit
	page, _, err := api.Events(ctx, p.query)
	if err != nil {
		return false, err
	}
	switch after := *p.query.After; {
	case page.Next < after && !p.started:
		return false, command.NotFound(fmt.Sprintf("event %d", after))
	case page.Next < after:
		p.con.Notef("the log has begun again, because the scheduler was replaced")
		page.More = true
	case page.Oldest-1 > after && (p.started || after > 0):
		p.con.Notef("the events %d to %d are no longer kept", after+1, page.Oldest-1)
	}
	p.query.After, p.started = &page.Next, true
	return page.More, p.print(page.Events)
}

// follow prints new events until a signal. It outlasts schedulers that do not respond.
func (p *eventPrinter) follow() error {
	ctx, stop := command.UntilSignal(context.Background(), nil)
	defer stop()
	p.query.Wait = min(followWait, p.f.Timeout/2)
	for lost := false; ; {
		err := p.f.WithAPI(func(ctx context.Context, api *admin.Client) error {
			p.learnMembers(ctx, api)
			_, err := p.printNext(ctx, api)
			return err
		})
		switch code := command.ExitCode(err); {
		case ctx.Err() != nil, code > 128:
			return nil
		case err == nil:
			lost = false
			continue
		case !command.SchedulerUnavailable(err) && code != command.ExitTimeout:
			return err
		}
		if !lost {
			lost = true
			p.con.Notef("waiting for the scheduler: %v", err)
		}
		if env.Real().Sleep(ctx, followPause) != nil {
			return nil
		}
	}
}

// learnMembers adds the schedulers' addresses to the flag, so that the command survives the loss of
// the one that the user has named.
func (p *eventPrinter) learnMembers(ctx context.Context, api *admin.Client) {
	list, _, err := api.Members(ctx)
	if err != nil {
		return // the request for events meets the same error
	}
	endpoints := command.SplitList(p.f.Scheduler)
	for _, m := range list.Members {
		for _, url := range m.ClientURLs {
			if !slices.Contains(endpoints, url) {
				endpoints = append(endpoints, url)
			}
		}
	}
	p.f.Scheduler = strings.Join(endpoints, ",")
}

// print uses columns of fixed width, so that later pages line up with earlier ones.
func (p *eventPrinter) print(events []admin.Event) error {
	const row = "%6v  %-*s  %-11s  %-26s  %s\n"
	for _, e := range events {
		if p.f.JSON() {
			if err := p.con.PrintJSON(e); err != nil {
				return err
			}
			continue
		}
		at := command.WallTime(e.Time)
		if !p.headed {
			p.headed = true
			p.con.Printf(row, "ID", len(at), "TIME", "KIND", "CAUSE", "EVENT")
		}
		if _, err := fmt.Fprintf(p.con.Out, row, e.ID, len(at), at, e.Kind, cause(e.Caller), e.Text); err != nil {
			return err
		}
	}
	return nil
}

// cause names the certificate behind an event, or else the address.
func cause(c admin.Caller) string {
	switch {
	case c.User != "":
		return c.Cause + " by " + c.Certificate + " (" + c.User + ")"
	case c.Certificate != "":
		return c.Cause + " by " + c.Certificate
	case c.Address != "":
		return c.Cause + " from " + c.Address
	}
	return cmp.Or(c.Cause, "unknown")
}
