package command

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// nameTimeout limits the request for the cluster's name, so that a question appears even if the
// cluster has no leader.
const nameTimeout = 3 * time.Second

// NameOrID returns how messages call a cluster.
func NameOrID(name string, id uint64) string {
	if name != "" {
		return name
	}
	return strconv.FormatUint(id, 10)
}

// Name returns how messages call the cluster: by its name, or else by the address of a scheduler,
// which tells a person more than the cluster's id.
func (f *Cluster) Name() string {
	first, _, _ := strings.Cut(f.Scheduler, ",")
	return cmp.Or(f.GivenName(), "at "+strings.TrimSpace(first))
}

// GivenName returns the cluster's name, or "" if it has none or does not respond.
func (f *Cluster) GivenName() string {
	brief := *f
	brief.Timeout, brief.connect = min(f.Timeout, nameTimeout), 0

	var report health.Report
	_ = brief.WithAPI(func(ctx context.Context, api *admin.Client) error { // the command itself reports a failure
		_, err := api.Health(ctx, &report)
		return err
	})
	return report.ClusterName
}

// Confirm asks an interactive user a question about the cluster, and reports whether the answer is
// yes. In a script it asks nothing, and returns true.
func (f *Cluster) Confirm(con *Console, question string) bool {
	return !con.CanAsk() || con.Ask(f.Name(), question)
}

// WarnAndConfirm prints a warning, and returns an error unless an interactive user agrees. A script
// continues. With yes, it does nothing.
func (f *Cluster) WarnAndConfirm(con *Console, yes bool, warning, question string) error {
	if yes {
		return nil
	}

	name := f.Name()
	con.Notef("in cluster %s, %s", name, warning)
	if con.CanAsk() && !con.Ask(name, question) {
		return NotMet("nothing was changed")
	}
	return nil
}

// AddYes adds the flag that skips a command's warning and its question.
func AddYes(c *cobra.Command, yes *bool) *cobra.Command {
	c.Flags().BoolVar(yes, "yes", false, "skip the warning and the confirmation")
	return c
}

// RequireConsent returns an error unless an interactive user agrees. A script gets the advice to add
// --yes.
func (f *Cluster) RequireConsent(con *Console, question string) error {
	switch {
	case !con.CanAsk():
		return NoTerminal("add --yes")
	case !f.Confirm(con, question):
		return NotMet("nothing was changed")
	}
	return nil
}

// NoTerminal returns the error of a command that must ask, and cannot.
func NoTerminal(advice string) error {
	return Advise(Usage(errors.New("nothing was changed, because there is no terminal to ask in")), advice)
}

// Ask asks a question, and reports whether the answer is yes. Every question names its cluster,
// because a variable that is still set can select another cluster than the user means.
func (con *Console) Ask(cluster, question string) bool {
	fmt.Fprintf(con.Err, "Cluster %s: %s [y/N] ", cluster, question)
	line, _ := bufio.NewReader(os.Stdin).ReadString('\n') // end of input means no
	answer := strings.ToLower(strings.TrimSpace(line))
	return answer == "y" || answer == "yes"
}
