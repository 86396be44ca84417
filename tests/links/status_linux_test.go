package links

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// The codes of the findings that blame a link or a process.
const (
	linkBroken    = "link-broken"
	storeDown     = "store-down"
	schedulerDown = "scheduler-down"
)

// status is the output of `flotilla status`.
type status struct {
	Healthy  bool
	Summary  string
	Findings []admin.Finding
	Members  []struct {
		Name   string
		Leader bool
	}

	at  time.Time // when the command ended
	err error
}

func (c *cluster) status(ctx context.Context) (s status) {
	out, err := c.run(ctx, "status", "-o", "json", c.schedulerFlag())
	if err == nil {
		err = json.Unmarshal(out, &s)
	}
	s.at, s.err = time.Now(), err
	return s
}

func (s status) String() string {
	if s.err != nil {
		return s.err.Error()
	}
	text := s.Summary
	for _, f := range s.Findings {
		text += fmt.Sprintf("\n  %s: %s", f.Code, f.Text)
	}
	return text
}

func (s status) leader() string {
	for _, m := range s.Members {
		if m.Leader {
			return m.Name
		}
	}
	return ""
}

var linkWords = regexp.MustCompile(`\w+ \S+ cannot reach \w+ [\w-]+`)

// blamed returns phrases such as "store 4 cannot reach store 5" and "store 4 is down".
func (s status) blamed() (causes []string) {
	for _, f := range s.Findings {
		switch f.Code {
		case linkBroken:
			causes = append(causes, linkWords.FindString(strings.ToLower(f.Text)))
		case storeDown, schedulerDown:
			causes = append(causes, fmt.Sprintf("%s %s is down", f.Subject.Kind, f.Subject.ID))
		}
	}
	return causes
}

func (c *cluster) healthy() error {
	if s := c.status(c.t.Context()); !s.Healthy || len(s.blamed()) > 0 {
		return errors.New(s.String())
	}
	return nil
}

// logChanges logs each status that differs from the one before.
func (c *cluster) logChanges(during period, statuses []status) {
	last := ""
	for _, s := range statuses {
		if now := fmt.Sprintf("%s %q", s.Summary, s.blamed()); now != last {
			c.t.Logf("after %s s: %s", during.offset(s.at), now)
			last = now
		}
	}
}

// checkStatus returns the time from which status has always named the cause.
func (c *cluster) checkStatus(during period, seen *observations, cut cut) string {
	causes, down := c.causes(cut), c.parties[store].name+" is down"
	named := during.to
	var lastWithout status
	var firstDown time.Time
	reported := map[string]bool{}

	for _, s := range seen.statuses {
		if s.err != nil && during.late(s.at) {
			c.t.Errorf("status fails after %s s: %v", during.offset(s.at), s)
		}
		if s.Healthy && cut.unhealthy && during.late(s.at) {
			c.t.Errorf("status says after %s s that the cluster is healthy: %v", during.offset(s.at), s)
		}

		if firstDown.IsZero() && slices.Contains(s.blamed(), down) {
			firstDown = s.at
		}
		maySuspect := cut.storeSuspected && !during.late(s.at) && s.at.Sub(firstDown) < suspicionLimit

		missing := slices.Clone(causes)
		for _, blamed := range s.blamed() {
			switch {
			case cut.storeUnheard && (blamed == causes[0] || blamed == down):
				missing = nil
			case slices.Contains(causes, blamed):
				missing = slices.DeleteFunc(missing, func(cause string) bool { return cause == blamed })
			case maySuspect && blamed == down:
			case !reported[blamed]:
				reported[blamed] = true
				c.t.Errorf("after %s s, status wrongly says that %s: %v", during.offset(s.at), blamed, s)
			}
		}

		if len(missing) > 0 {
			named, lastWithout = during.to, s
		} else if s.at.Before(named) {
			named = s.at
		}
	}

	switch {
	case len(seen.statuses) == 0 || !during.late(seen.statuses[len(seen.statuses)-1].at):
		c.t.Error("status hangs")
	case during.late(named) && cut.unnamed != "":
		c.t.Logf("status need not name this cut, because %s", cut.unnamed)
		return "-"
	case during.late(named):
		c.t.Errorf("status does not name the cause in time. After %s s it says: %v", during.offset(lastWithout.at), lastWithout)
	}
	return during.offset(named)
}
