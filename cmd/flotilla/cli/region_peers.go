package cli

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func (a *app) regionAddPeer(f *regionFlags) *cobra.Command {
	return a.regionVerb(f, &operatorFlags{}, "add-peer ID STORE", "Add a replica on a store; the scheduler removes another if the region then has too many", "add-peer")
}

func (a *app) regionRemovePeer(f *regionFlags) *cobra.Command {
	w := &operatorFlags{}
	c := a.regionVerb(f, w, "remove-peer ID STORE", "Remove a replica from a store; the scheduler adds another if too few remain", "remove-peer")
	w.addYes(c)
	return c
}

// confirmRemoval warns before a region is left with one replica, and asks an interactive user to
// confirm. Scripts continue, even if they run at a terminal.
func (a *app) confirmRemoval(f *regionFlags, region, store uint64) error {
	r, err := f.fetchRegion(region)
	if err != nil {
		return err
	}
	var left []uint64
	votes := false
	for _, p := range r.Peers {
		switch {
		case p.RoleName != "Voter":
		case p.StoreID == store:
			votes = true
		default:
			left = append(left, p.StoreID)
		}
	}
	if !votes || len(left) != 1 {
		return nil
	}
	fmt.Fprintf(a.err, "flotilla: region %d will be left with 1 replica, on store %d: until it has another, losing that disk loses its data\n", region, left[0])
	if !a.mayGoOn("Remove the replica?") {
		return &notMet{fmt.Sprintf("region %d: nothing was done", region)}
	}
	return nil
}

func (f *clusterFlags) fetchRegion(id uint64) (r *admin.Region, err error) {
	err = f.withAPI(func(ctx context.Context, api *admin.Client) (err error) {
		r, _, err = api.Region(ctx, id)
		return err
	})
	return r, err
}

// mayGoOn asks an interactive user a question, and reports whether the answer is yes. It does not
// ask a script.
func (a *app) mayGoOn(question string) bool {
	if !atTerminal() || !typed() {
		return true
	}
	fmt.Fprint(a.err, question+" [y/N] ")
	line, _ := bufio.NewReader(os.Stdin).ReadString('\n') // end of input means no
	answer := strings.ToLower(strings.TrimSpace(line))
	return answer == "y" || answer == "yes"
}

// atTerminal reports whether standard input is a terminal.
func atTerminal() bool {
	in, err := os.Stdin.Stat()
	if err != nil || in.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return err != nil || !os.SameFile(in, null)
}

func (a *app) regionMovePeer(f *regionFlags) *cobra.Command {
	return a.regionVerb(f, &operatorFlags{}, "move-peer ID FROM TO", "Move the replica of a region from one store to another", "transfer-peer")
}

// regionVerb returns a command that starts the named operator. Its arguments are ids, the region's first.
func (a *app) regionVerb(f *regionFlags, w *operatorFlags, use, short, operator string) *cobra.Command {
	c := &cobra.Command{
		Use: use, Short: short, Args: cobra.ExactArgs(strings.Count(use, " ")),
		RunE: func(_ *cobra.Command, args []string) error {
			id, err := parseIDs(args)
			if err != nil {
				return err
			}
			return a.operate(f, *w, id[0], operatorRequest(operator, id))
		},
	}
	w.add(c)
	return c
}
