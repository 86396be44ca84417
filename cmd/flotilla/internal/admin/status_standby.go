package admin

import (
	"fmt"
	"io"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// printRole prints a paragraph about a cluster that serves no application.
func printRole(w io.Writer, s *admin.Standby) {
	line := func(label, text string) { fmt.Fprintf(w, "  %-9s %s\n", label+":", text) }
	since := command.WallTime(s.Since)

	switch s.Role {
	case admin.RoleDemoted:
		fmt.Fprintf(w, "the cluster was demoted at %s. It keeps its keys, and serves no application.\n", since)
	case admin.RolePromoting:
		fmt.Fprintf(w, "the cluster is a standby whose promotion began at %s. It serves no application until that has finished.\n", since)
	default:
		fmt.Fprintln(w, "the cluster is a standby, and serves no application until it is promoted.")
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
		line("follower", describeFollower(f))
		if f.Problem != "" {
			line("problem", f.Problem)
		}
	}
	if next := nextForRole(s); next != "" {
		line("next", next)
	}
	fmt.Fprintln(w)
}

func describeReached(s *admin.Standby) string {
	if s.Reached.Timestamp == 0 {
		return "no moment of the source yet, so it cannot be promoted"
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

func describeFollower(f *admin.StandbyFollower) string {
	silence := wholeSeconds(f.SilentSeconds)
	switch {
	case f.Host == "" && isSilent(f):
		return fmt.Sprintf("none has reported for at least %v", silence)
	case f.Host == "":
		return "none has reported to this scheduler yet"
	case isSilent(f):
		return fmt.Sprintf("on %s, but silent for %v", f.Host, silence)
	}
	return "running on " + f.Host
}

func isSilent(f *admin.StandbyFollower) bool {
	return f.SilentSeconds >= standby.TakeoverAfter.Seconds()
}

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
	steady.LagSeconds = 0
	if f := s.Follower; f != nil {
		steady.Follower = &admin.StandbyFollower{Host: f.Host, Problem: f.Problem}
		if isSilent(f) {
			steady.Follower.SilentSeconds = standby.TakeoverAfter.Seconds()
		}
	}
	return &steady
}
