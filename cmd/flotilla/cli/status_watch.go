package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	minWatchInterval = 100 * time.Millisecond

	// clearScreen moves the cursor to the top of a terminal, and erases all below.
	clearScreen = "\x1b[H\x1b[J"

	// redrawnRegions is how many regions a terminal shows, so that the summary stays on the screen.
	redrawnRegions = 10
)

// watchStatus shows the status until a signal. It redraws a terminal, and otherwise prints only
// after a change. It outlasts a scheduler that does not answer.
func (a *app) watchStatus(f *statusFlags) error {
	ctx, stop := untilSignal(context.Background(), nil)
	defer stop()
	given, shown := splitList(f.scheduler), ""
	for {
		status, err := f.fetch()
		switch code := exitCode(err); {
		case ctx.Err() != nil, code > 128:
			return nil
		case err == nil:
			f.scheduler = strings.Join(status.withMembers(given), ",")
		case f.check, shown == "" && code != exitUnreachable && code != exitTimeout:
			return err
		}
		redraw := isTerminal(a.verbatim) && !f.json()
		if now := withoutAges(status, err); redraw || now != shown {
			shown = now
			if err := a.printWatched(f, redraw, status, err); err != nil {
				return err
			}
		}
		if f.check && !status.Healthy {
			return status.check()
		}
		select {
		case <-time.After(f.interval):
		case <-ctx.Done():
			return nil
		}
	}
}

// printWatched prints a status, or the failure that took its place.
func (a *app) printWatched(f *statusFlags, redraw bool, status *clusterStatus, failure error) error {
	now := time.Now()
	if f.json() {
		if failure != nil {
			return a.printJSON(map[string]any{"time": now, "healthy": false, "error": failure.Error()})
		}
		return a.printWithKeys(status.keys(), struct {
			Time time.Time `json:"time"`
			*clusterStatus
		}{now, status})
	}
	var text bytes.Buffer
	fmt.Fprintf(&text, "--- %s\n", now.Format(time.DateTime))
	switch {
	case failure != nil:
		fmt.Fprintln(&text, describe(failure, "flotilla status"))
	case redraw:
		status.Marked = status.Marked[:min(len(status.Marked), redrawnRegions)]
		fallthrough
	default:
		_ = status.print(&text) // a buffer does not fail
	}
	if redraw {
		fmt.Fprint(a.verbatim, clearScreen)
	}
	_, err := fmt.Fprintln(a.out, text.String())
	return err
}

// withMembers adds the schedulers' addresses to a list, so that a watch survives the loss of one.
func (s *clusterStatus) withMembers(endpoints []string) []string {
	endpoints = slices.Clone(endpoints)
	for _, m := range s.Members {
		endpoints = append(endpoints, splitList(m.ClientURL)...)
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
	text, _ := json.Marshal(steady) // it has no value without a JSON form
	return string(text)
}

// isTerminal reports whether w is a terminal that can move its cursor.
func isTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	if !ok || os.Getenv("TERM") == "dumb" {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
