package doctor

import (
	"fmt"
	"io"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

type status string

const (
	passed  status = "ok"
	warning status = "warning" // the server can start
	failed  status = "failed"  // the server cannot start, or cannot do its work
	skipped status = "skipped"
)

// A check is one line of the report.
type check struct {
	Name    string `json:"check"`
	Subject string `json:"subject,omitempty"` // a directory or an address
	Status  status `json:"status"`
	Reason  string `json:"reason,omitempty"` // a fixed word for programs, unless the check has passed
	Message string `json:"message"`
	Try     string `json:"try,omitempty"`
}

func (c check) is(s status, reason, format string, args ...any) check {
	c.Status, c.Reason, c.Message = s, reason, fmt.Sprintf(format, args...)
	return c
}

func (c check) ok(format string, args ...any) check { return c.is(passed, "", format, args...) }

func (c check) try(format string, args ...any) check {
	c.Try = fmt.Sprintf(format, args...)
	return c
}

// report is the output of the command.
type report struct {
	Role     string  `json:"role"`
	Failures int     `json:"failures"`
	Warnings int     `json:"warnings"`
	Checks   []check `json:"checks"`
}

func newReport(role string, checks []check) report {
	count := make(map[status]int)
	for _, c := range checks {
		count[c.Status]++
	}
	return report{role, count[failed], count[warning], checks}
}

func (r report) print(w io.Writer) {
	const line = "%-8s %-13s %s\n"
	for _, c := range r.Checks {
		if c.Subject != "" {
			c.Message = c.Subject + ": " + c.Message
		}
		fmt.Fprintf(w, line, c.Status, c.Name, c.Message)
		if c.Try != "" {
			fmt.Fprintf(w, line, "", "", "Try: "+c.Try)
		}
	}
	if r.Failures == 0 {
		fmt.Fprintf(w, "\nthis machine can run a %s (%s)\n", r.Role, command.Count(r.Warnings, "warning"))
	}
}

// err returns the error that sets the exit code.
func (r report) err(strict bool) error {
	switch {
	case r.Failures > 0:
		return command.NotMet(fmt.Sprintf("this machine is not ready for a %s: %s failed", r.Role, command.Count(r.Failures, "check")))
	case strict && r.Warnings > 0:
		return command.NotMet("--strict allows no warnings")
	}
	return nil
}
