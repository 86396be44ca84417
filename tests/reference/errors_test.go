package reference

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/flotillakv/flotilla/internal/errcode"
)

func exitText(exit int) string {
	if exit == errcode.ExitSignal {
		return strconv.Itoa(exit) + " + signal"
	}
	return strconv.Itoa(exit)
}

func TestErrors(t *testing.T) {
	var exits, codes [][]string
	for _, e := range errcode.Exits {
		exits = append(exits, []string{exitText(e.Code), e.Meaning})
	}
	for _, e := range errcode.Table {
		status := ""
		if e.Status != 0 {
			status = strconv.Itoa(e.Status)
		}
		codes = append(codes, []string{code(e.Code), exitText(e.Exit), status, e.Meaning, e.Action})
	}
	slices.SortFunc(codes, func(a, b []string) int { return strings.Compare(a[0], b[0]) })

	p := newPage("Exit codes and error codes")
	p.prose(`A script can tell from the exit code what kind of failure ended a command. An error code is more precise, and is the same
for the command, the HTTP API and the Go client. Both are stable. Later releases may add error codes.

A server exits with 5 after a [temporary error](../run/hosts.md#start-and-stop-a-service), whatever the error code is.

## Exit codes`)
	p.table([]string{"exit code", "meaning"}, exits)
	p.prose(`## Where to find the error code

- **Command:** set ´FLOTILLA_ERROR_FORMAT=json´. The command then prints its final error to standard error as one line of JSON,
  with the fields ´code´, ´error´ and, if there is advice, ´try´.
- **HTTP:** the API's error responses have the header ´%s´, which ´curl -i´ shows.
- **Go:** the errors of ´kv/client´ and ´scheduler/admin´ that have a code have the method ´Code() string´. Find it with
  ´errors.As´ and a variable of the type ´interface{ Code() string }´.

## Error codes

The statuses are those of schedulers and stores; [a gateway has its own](../build/http.md#handle-the-gateways-errors).
Schedulers and stores do not send the codes that have no status here. If such an error stops a request inside the scheduler,
the response is ´unavailable´.`, errcode.Header)
	p.table([]string{"error code", "exit code", "HTTP status", "meaning", "what to do"}, codes)
	p.check(t, "errors.md")
}
