package admin

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// addFaultsOfFindings adopts the verdict of the findings for the faults that the health report lacks:
// a broken link between schedulers, and a keyspace that gateways have stopped serving.
func (s *clusterStatus) addFaultsOfFindings() {
	relevant := slices.ContainsFunc(s.Findings, func(f admin.Finding) bool {
		return f.Code == "link-broken" || f.Code == "etcd-keyspace-unserved"
	})
	if s.Healthy && relevant && !s.list.Healthy {
		s.Healthy, s.Summary = false, s.list.Summary
	}
}

// printSurvives prints which failures the cluster survives, if the scheduler has said so.
func printSurvives(w io.Writer, survives []admin.Survival) {
	var some, none []string
	for _, x := range survives {
		switch x.Failures {
		case 0:
			none = append(none, "a "+x.Of)
		case 1:
			some = append(some, "1 "+x.Of)
		default:
			some = append(some, fmt.Sprintf("%d %ss", x.Failures, x.Of))
		}
	}
	switch survived, fatal := strings.Join(some, " or "), strings.Join(none, " or "); {
	case survived != "" && fatal != "":
		fmt.Fprintf(w, "the cluster survives the loss of %s, but not of %s.\n", survived, fatal)
	case survived != "":
		fmt.Fprintf(w, "the cluster survives the loss of %s.\n", survived)
	case fatal != "":
		fmt.Fprintf(w, "the cluster does not survive the loss of %s.\n", fatal)
	}
}

// printFindings prints each finding with its next command and its page of the manual.
func printFindings(w io.Writer, list *admin.Findings) {
	for i := range list.Findings {
		f := &list.Findings[i]
		fmt.Fprintf(w, "\n%s: %s\n  next: %s\n  %s for %v, see %s\n",
			f.Severity, lowerFirst(f.Text), f.Command, f.Code, max(0, list.Now.Sub(f.Since)).Round(time.Second), f.Manual)
	}
	if list.Omitted > 0 {
		fmt.Fprintf(w, "\n(%d more with these codes)\n", list.Omitted)
	}
}

// lowerFirst lets a sentence follow a colon. Scripts match warnings in this form.
func lowerFirst(text string) string {
	n := min(1, len(text))
	return strings.ToLower(text[:n]) + text[n:]
}
