package admin

import (
	"fmt"
	"io"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// siteStatus is what a serving cluster knows about itself as one of two sites. See admin.Standby.
type siteStatus struct {
	Number    uint64              `json:"number,omitempty"`
	Rehearsal bool                `json:"rehearsal,omitempty"`
	Unchecked bool                `json:"unchecked,omitempty"`
	Idle      *admin.IdleFollower `json:"idle_follower,omitempty"`
}

func siteOf(s *admin.Standby) siteStatus {
	return siteStatus{Number: s.Number, Rehearsal: s.Rehearsal, Unchecked: s.Unchecked, Idle: s.Idle}
}

func printLabeled(w io.Writer, label, text string) { fmt.Fprintf(w, "  %-9s %s\n", label+":", text) }

// printSite prints a paragraph about a serving cluster, unless it has neither a follower nor a promotion.
func printSite(w io.Writer, s siteStatus) {
	switch {
	case s == siteStatus{}:
		return
	case s.Rehearsal:
		fmt.Fprintln(w, "the cluster rehearses a promotion. It gets no changes of its source, and probes do not choose it.")
	case s.Unchecked:
		fmt.Fprintln(w, "the cluster has just started. Probes do not choose it until its follower has checked the other site's backups.")
	case s.Idle != nil && s.Idle.Unused:
		fmt.Fprintln(w, "the cluster is empty, and becomes a standby when its follower can load a backup that has keys or keyspaces.")
	case s.Number != 0:
		fmt.Fprintf(w, "the cluster serves applications by promotion %d.\n", s.Number)
	default:
		fmt.Fprintln(w, "the cluster serves applications until the other site is promoted.")
	}
	printIdle(w, s.Idle)
	fmt.Fprintln(w)
}

func printIdle(w io.Writer, f *admin.IdleFollower) {
	if f == nil {
		return
	}

	if f.Location != "" {
		printLabeled(w, "backups", f.Location)
	}
	printLabeled(w, "follower", describeFollower(f.Host, f.SilentSeconds))
	if f.Problem != "" {
		printLabeled(w, "problem", f.Problem)
	}
}

// printRole prints a paragraph about a cluster that serves no application.
func printRole(w io.Writer, s *admin.Standby) {
	line := func(label, text string) { printLabeled(w, label, text) }
	since := command.WallTime(s.Since)

	switch {
	case s.Yielded:
		fmt.Fprintf(w, "the cluster demoted itself at %s, because the other site was promoted. It keeps its keys, and serves no application.\n", since)
	case s.Role == admin.RoleDemoted:
		fmt.Fprintf(w, "the cluster was demoted at %s. It keeps its keys, and serves no application.\n", since)
	case s.Role == admin.RolePromoting:
		fmt.Fprintf(w, "the cluster is a standby whose promotion began at %s. It serves no application until that has finished.\n", since)
	default:
		fmt.Fprintln(w, "the cluster is a standby, and serves no application until it is promoted.")
	}

	if p := s.Successor; p != nil {
		line("replaced", fmt.Sprintf("by cluster %d in promotion %d, with the keys of %s", p.ClusterID, p.Number, command.WallTime(p.Copied.Time)))
	}
	if s.Role != admin.RoleDemoted {
		line("reached", describeReached(s))
	}
	if s.Loading {
		line("loading", describeLoad(s))
	}
	if s.SourceDemoted {
		line("source", describeDemotedSource(s))
	}
	if s.Location != "" {
		line("backups", s.Location)
	}

	// A promotion takes the follower's place, so the last report may be that of either.
	if f := s.Follower; f != nil && s.Role != admin.RolePromoting {
		line("follower", describeFollower(f.Host, f.SilentSeconds))
		if f.Problem != "" {
			line("problem", f.Problem)
		}
	}
	printIdle(w, s.Idle)
	if next := nextForRole(s); next != "" {
		line("next", next)
	}
	fmt.Fprintln(w)
}

func describeReached(s *admin.Standby) string {
	if s.Reached.Timestamp == 0 {
		return "no moment of the source yet, so it cannot be promoted"
	}
	if ahead := wholeSeconds(s.AheadSeconds); ahead > 0 {
		return fmt.Sprintf("%s, which is %v ahead of this cluster's clock, so the lag is unknown", command.WallTime(s.Reached.Time), ahead)
	}
	return fmt.Sprintf("%s, a lag of %v", command.WallTime(s.Reached.Time), wholeSeconds(s.LagSeconds))
}

func describeLoad(s *admin.Standby) string {
	if s.Role == admin.RoleDemoted {
		return "a follower may replace all keys with those of a backup, which makes the cluster a standby"
	}
	return "the follower compares all keys with a full backup, or is about to begin"
}

func describeDemotedSource(s *admin.Standby) string {
	const text = "the source is demoted, and all its writes are here"
	if len(s.RawKeyspaces) > 0 {
		return text + ", except those of raw keys"
	}
	return text
}

func describeFollower(host string, silentSeconds float64) string {
	silence := wholeSeconds(silentSeconds)
	switch {
	case host == "" && isSilent(silentSeconds):
		return fmt.Sprintf("none has reported for at least %v", silence)
	case host == "":
		return "none has reported to this scheduler yet"
	case isSilent(silentSeconds):
		return fmt.Sprintf("on %s, but silent for %v", host, silence)
	}
	return "running on " + host
}

func isSilent(seconds float64) bool { return seconds >= standby.TakeoverAfter.Seconds() }

func wholeSeconds(seconds float64) time.Duration {
	return time.Duration(seconds * float64(time.Second)).Round(time.Second)
}

// nextForRole returns the command that ends a passing state, or "".
func nextForRole(s *admin.Standby) string {
	switch {
	case s.Role == admin.RolePromoting:
		return "flotilla standby promote, unless that is still running"
	case s.Loading:
		return ""
	case s.Yielded:
		return "flotilla backup create with a new URL, to keep the writes that the other site lacks; then flotilla standby reload"
	case s.Successor != nil || s.Rehearsal:
		return "flotilla standby reload"
	case s.Role == admin.RoleDemoted:
		return "flotilla standby promote --planned at its standby, and then flotilla standby reload here; " +
			"flotilla standby resume calls the switch off"
	case s.SourceDemoted:
		return "flotilla standby promote --planned"
	}
	return ""
}

// roleWithoutAges drops the lag, and the length of the follower's silence. The reached moment stays,
// so a watch prints each step of a standby.
func roleWithoutAges(s *admin.Standby) *admin.Standby {
	if s == nil {
		return nil
	}

	steady := *s
	steady.LagSeconds, steady.AheadSeconds, steady.Idle = 0, 0, idleWithoutAges(s.Idle)
	if f := s.Follower; f != nil {
		steady.Follower = &admin.StandbyFollower{Host: f.Host, Problem: f.Problem, SilentSeconds: steadySilence(f.SilentSeconds)}
	}
	return &steady
}

func idleWithoutAges(f *admin.IdleFollower) *admin.IdleFollower {
	if f == nil {
		return nil
	}

	steady := *f
	steady.SilentSeconds = steadySilence(f.SilentSeconds)
	return &steady
}

func steadySilence(seconds float64) float64 {
	if isSilent(seconds) {
		return standby.TakeoverAfter.Seconds()
	}
	return 0
}
