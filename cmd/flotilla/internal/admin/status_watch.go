package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/health"
)

const (
	minWatchInterval = 100 * time.Millisecond

	// redrawnRegions is how many regions a terminal shows, so that the summary stays on the screen.
	redrawnRegions = 10
)

// watchStatus shows the status until a signal. It redraws a terminal, and otherwise prints only
// after a change. It outlasts a scheduler that does not answer.
func watchStatus(con *command.Console, f *statusFlags) error {
	ctx, stop := command.UntilSignal(context.Background(), nil)
	defer stop()
	given, shown := command.SplitList(f.Scheduler), ""
	for {
		status, err := f.fetch()
		switch code := command.ExitCode(err); {
		case ctx.Err() != nil, code > 128:
			return nil
		case err == nil:
			f.Scheduler = strings.Join(status.withMembers(given), ",")
		case f.check, shown == "" && code != command.ExitUnreachable && code != command.ExitTimeout:
			return err
		}
		redraw := con.CanRedraw() && !f.JSON()
		if now := withoutAges(status, err); redraw || now != shown {
			shown = now
			if err := printWatched(con, f, redraw, status, err); err != nil {
				return err
			}
		}
		if f.check {
			if err := status.check(f.ignoreGateways); err != nil {
				return err
			}
		}
		if env.Real().Sleep(ctx, f.interval) != nil {
			return nil
		}
	}
}

// printWatched prints a status, or the failure that took its place.
func printWatched(con *command.Console, f *statusFlags, redraw bool, status *clusterStatus, failure error) error {
	now := time.Now()
	if f.JSON() {
		if failure != nil {
			return con.PrintJSON(map[string]any{"time": now, "healthy": false, "error": failure.Error()})
		}
		return printWithKeys(con, status.keys(), struct {
			Time time.Time `json:"time"`
			*clusterStatus
		}{now, status})
	}
	var text bytes.Buffer
	fmt.Fprintf(&text, "--- %s\n", now.Format(time.DateTime))
	switch {
	case failure != nil:
		fmt.Fprintln(&text, command.Describe(failure, "flotilla status"))
	case redraw:
		status.Marked = status.Marked[:min(len(status.Marked), redrawnRegions)]
		fallthrough
	default:
		_ = status.print(&text) // a buffer does not fail
	}
	if redraw {
		con.ClearScreen()
	}
	_, err := fmt.Fprintln(con.Out, text.String())
	return err
}

// withMembers adds the schedulers' addresses to a list, so that a watch survives the loss of one.
func (s *clusterStatus) withMembers(endpoints []string) []string {
	endpoints = slices.Clone(endpoints)
	for _, m := range s.Members {
		endpoints = append(endpoints, command.SplitList(m.ClientURL)...)
	}
	return endpoints
}

// withoutAges returns a text that changes with the status, but not with the mere passing of time.
func withoutAges(s *clusterStatus, failure error) string {
	if failure != nil {
		return failure.Error()
	}
	steady := *s
	steady.Stores = slices.Clone(s.Stores)
	for i := range steady.Stores {
		x := &steady.Stores[i]
		if x.HeardAgo = ""; x.RepairIn != "" && x.RepairIn != "0s" {
			x.RepairIn, x.Repair = "", ""
		}
	}
	steady.Findings = slices.Clone(s.Findings)
	for i := range steady.Findings {
		steady.Findings[i].Text = "" // it may have an age or a rate in it
	}
	steady.Backups = health.Backups{Whole: withoutAge(s.Backups.Whole), Partial: withoutAge(s.Backups.Partial)}
	steady.Standby, steady.Site.Idle = roleWithoutAges(s.Standby), idleWithoutAges(s.Site.Idle)
	text, _ := json.Marshal(steady) // it has no value without a JSON form
	return string(text)
}

func withoutAge(b *health.Backup) *health.Backup {
	if b == nil {
		return nil
	}
	steady := *b
	steady.Age = ""
	return &steady
}
