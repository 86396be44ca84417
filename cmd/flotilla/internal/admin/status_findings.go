package admin

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// faultsOfFindings are the codes of the warnings that can mean a fault that the health report lacks.
var faultsOfFindings = []string{"link-broken", "etcd-keyspace-unserved"}

// addFaultsOfFindings adopts the verdict of the findings if they know more than the health report.
func (s *clusterStatus) addFaultsOfFindings() {
	relevant := slices.ContainsFunc(s.Findings, func(f admin.Finding) bool {
		return f.Severity == admin.SeverityCritical || slices.Contains(faultsOfFindings, f.Code)
	})
	if s.Healthy && relevant {
		s.Healthy, s.Summary = s.list.Healthy, s.list.Summary
		s.onlyGatewaysDown = s.list.OnlyGatewaysDown
	}
}

// check returns an error unless the cluster is healthy.
func (s *clusterStatus) check(ignoreGateways bool) error {
	name := command.NameOrID(s.Name, s.ClusterID)
	excused := ignoreGateways && s.onlyGatewaysDown
	if !s.Healthy && !excused {
		return command.NotMet(fmt.Sprintf("cluster %s is %s", name, s.Summary))
	}

	// A scheduler of 0.6.0 calls the cluster healthy beside some critical findings.
	for i := range s.Findings {
		f := &s.Findings[i]
		ignored := ignoreGateways && f.Code == "gateways-down"
		if f.Severity == admin.SeverityCritical && !ignored {
			return command.NotMet(fmt.Sprintf("cluster %s has the critical finding %s", name, f.Code))
		}
	}
	return nil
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

// printFindings prints each finding with its next command and its page of the manual. Of the findings
// that a lost host explains, it prints only the codes.
func printFindings(w io.Writer, list *admin.Findings) {
	for i := range list.Findings {
		f := &list.Findings[i]
		if f.PartOf != (admin.Subject{}) {
			continue
		}

		fmt.Fprintf(w, "\n%s: %s\n  next: %s\n  %s for %v, see %s\n",
			f.Severity, lowerFirst(f.Text), f.Command, f.Code, max(0, list.Now.Sub(f.Since)).Round(time.Second), f.Manual)
		if parts := codesOfParts(list, f.Subject); len(parts) > 0 {
			fmt.Fprintf(w, "  this includes %s\n", strings.Join(parts, ", "))
		}
	}
	if list.Omitted > 0 {
		fmt.Fprintf(w, "\n(%d more with these codes)\n", list.Omitted)
	}
}

func codesOfParts(list *admin.Findings, whole admin.Subject) (codes []string) {
	for i := range list.Findings {
		if f := &list.Findings[i]; f.PartOf == whole && whole.Kind == admin.SubjectHost {
			codes = append(codes, f.Code)
		}
	}
	return slices.Compact(codes)
}

// lowerFirst lets a sentence follow a colon. Scripts match warnings in this form.
func lowerFirst(text string) string {
	n := min(1, len(text))
	return strings.ToLower(text[:n]) + text[n:]
}
