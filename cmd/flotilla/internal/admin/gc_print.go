package admin

import (
	"fmt"
	"io"

	"github.com/jedib0t/go-pretty/v6/table"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func printGC(w io.Writer, s *admin.GC) {
	rounds := "every " + s.RunInterval
	switch {
	case !s.Transactional:
		rounds = "none, because the cluster holds no transactions"
	case !s.Enabled:
		rounds = "only on request, because gc.enable is false"
	}
	if s.Running {
		rounds += "; one is running"
	}
	fmt.Fprintf(w, "rounds:           %s\nlife of versions: %s\n", rounds, s.LifeTime)
	if s.ShortenedTo != "" {
		fmt.Fprintf(w, "shortened to:     %s, because a client or the promotion of a standby has moved the safe point past gc.life-time, "+
			"or that setting was raised; see flotilla events\n", s.ShortenedTo)
	}
	fmt.Fprintf(w, "safe point:       %s\nstores delete to: %s\n", momentText(s.TxnSafePoint), momentText(s.CollectPoint))
	if h := s.HeldBy; h != nil {
		fmt.Fprintf(w, "held by:          %s\nheld since:       %s; expires: %s\n", holdLine(h), command.WallTime(h.Since), expiry(h))
		if len(s.HeldKey) > 0 {
			fmt.Fprintf(w, "live transaction: %s\n", lockedKeyText(h.At, s.HeldKey))
		}
	}
	if s.Failure != "" {
		fmt.Fprintf(w, "failing since:    %s (%s): %s\n", command.WallTime(s.FailingSince), command.Count(s.Failures, "round"), s.Failure)
	}
	for _, t := range s.Stuck {
		fmt.Fprintf(w, "cannot be ended:  transaction %s\n", lockedKeyText(t.Start, t.Key))
	}
	for _, k := range s.Keyspaces {
		printKeyspaceGC(w, &k)
	}
	if len(s.Holds) == 0 {
		return
	}
	fmt.Fprintln(w)
	t := command.NewTable(w, "name", "kind", "at", "set", "from", "expires")
	for _, h := range s.Holds {
		t.AppendRow(table.Row{h.Name, h.Kind, command.WallTime(h.At.Time), command.WallTime(h.Since), holder(&h), expiry(&h)})
	}
	t.Render()
}

func printKeyspaceGC(w io.Writer, k *admin.KeyspaceGC) {
	life := k.LifeTime
	if k.FollowCompaction {
		life += ", or until they are compacted"
	}
	fmt.Fprintf(w, "\nkeyspace:         %s\nlife of versions: %s\nsafe point:       %s\n", k.Name, life, momentText(k.SafePoint))
	if k.HeldBy != nil {
		fmt.Fprintf(w, "held by:          %s\n", holdLine(k.HeldBy))
	}
}

func lockedKeyText(start admin.Moment, key []byte) string {
	if len(key) == 0 {
		return fmt.Sprintf("%d locks a key that you may not read", start.Timestamp)
	}
	return fmt.Sprintf("%d locks key %s; see flotilla txn end %[1]d --dry-run", start.Timestamp, command.Printable(key))
}

func momentText(m admin.Moment) string {
	if m.Timestamp == 0 {
		return "none yet"
	}
	return fmt.Sprintf("%s (%d)", command.WallTime(m.Time), m.Timestamp)
}

func holdLine(h *admin.Hold) string {
	if h.Name == "" {
		return fmt.Sprintf("the live transaction that began at %s; flotilla txn locks shows its keys", momentText(h.At))
	}
	return fmt.Sprintf("%s %q of %s at %s", h.Kind, h.Name, holder(h), momentText(h.At))
}

// holder names the host that has set a hold, and the user who owns it.
func holder(h *admin.Hold) string {
	if h.Owner == "" {
		return h.From
	}
	return h.From + " (" + command.AsTyped(h.Owner) + ")"
}

func expiry(h *admin.Hold) string {
	if h.Expires.IsZero() {
		return "never"
	}
	return command.WallTime(h.Expires)
}
