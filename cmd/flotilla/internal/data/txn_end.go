package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/txnend"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// endTimeout is the default time-out of txn end, which asks every region for its locks.
const endTimeout = 5 * time.Minute

// findings explains the state in which txn end has found a transaction.
var findings = map[txnend.Finding]string{
	txnend.FoundCommitted:  "has committed",
	txnend.FoundPrewritten: "is an async commit that has locked all of its keys, and so has committed",
	txnend.FoundRolledBack: "is rolled back",
	txnend.FoundUndecided:  "has not committed. If its client still runs, it gets a conflict, or commits first, and then the locks are committed",
	txnend.FoundCycle:      "has locks that name each other as the primary key",
	txnend.FoundBroken:     "is an async commit that its client has committed on some keys and not on others. It will NOT be atomic",
}

func txnEnd(con *command.Console, f *kvFlags) *cobra.Command {
	var yes, dryRun bool
	c := &cobra.Command{
		Use:   "end START",
		Short: "Force a stuck transaction to commit or roll back",
		Long: `Force the transaction with the start timestamp START to end, even if its locks have not expired.
To find the timestamp, run flotilla txn locks or flotilla gc show. This command requires the
administrator role.

The command first prints what it will commit or roll back. At a terminal it then asks for
confirmation. In a script it continues without asking.

If the transaction has committed, its remaining locks are committed. Otherwise it is rolled
back. There is one case in which the result is not atomic: a faulty client has committed one key
of an async commit and rolled back another. The remaining locks are then committed, and the
command lists the keys whose writes are lost.

The command ends the locks in all keyspaces, and prints keys with their prefixes. With
--keyspace, it does so only if the transaction has a lock in that keyspace.

The default timeout is five minutes. After an error, run the command again.`,
		Example: "  flotilla txn end 468290731528601603 --dry-run\n  flotilla txn end 468290731528601603",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			start, err := strconv.ParseUint(args[0], 10, 64)
			if err != nil || start == 0 {
				return command.Usage(fmt.Errorf("%q is not the start timestamp of a transaction, as flotilla txn locks prints it", command.Abridged(args[0])))
			}
			f.WaitLong(c, endTimeout)
			if err := checkLocksInKeyspace(f, start); err != nil {
				return err
			}
			plan, err := requestEnd(f, start, admin.EndRequest{DryRun: true})
			switch {
			case err != nil:
				return err
			case dryRun && f.JSON():
				return con.PrintJSON(endingOf(plan, false))
			case dryRun:
				printEndPlan(con.Out, "", plan)
				return nil
			case !yes:
				if printEndPlan(con.Err, "flotilla: ", plan); !f.Confirm(con, "End the transaction?") {
					return command.NotMet(fmt.Sprintf("transaction %d: nothing was done", start))
				}
			}
			done, err := requestEnd(f, start, admin.EndRequest{Consent: plan.Consent})
			if err != nil {
				return err
			}
			return printEnded(con, f, done)
		},
	}
	command.AddYes(c, &yes)
	c.Flags().BoolVar(&dryRun, "dry-run", false, "only print what would be committed or rolled back")
	return c
}

// checkLocksInKeyspace keeps a command with --keyspace from ending another application's transaction.
func checkLocksInKeyspace(f *kvFlags, start uint64) error {
	if f.Keyspace == "" {
		return nil
	}
	return f.AllowingEtcd().WithClient(client.Options{AllKeyspaces: true}, func(ctx context.Context, c *client.Client) error {
		if plan, err := c.Internal().PlanEnd(ctx, client.Timestamp(start)); err != nil || len(plan.Parts) > 0 {
			return err
		}
		return command.Advise(command.NotFound(fmt.Sprintf("a lock of transaction %d in keyspace %q", start, f.Keyspace)),
			"flotilla txn locks"+f.KeyspaceArgument()+"; the transaction may have ended meanwhile")
	})
}

func requestEnd(f *kvFlags, start uint64, req admin.EndRequest) (e *admin.Ending, err error) {
	err = f.WithAPI(func(ctx context.Context, api *admin.Client) (err error) {
		e, _, err = api.EndTransaction(ctx, start, req)
		if errors.Is(err, context.DeadlineExceeded) {
			err = command.OutOfTime(fmt.Sprintf("the time-out has ended the command, and locks of transaction %d may remain", start))
		}
		return err
	})
	var refused *admin.Error
	switch {
	case errors.As(err, &refused) && refused.StatusCode == http.StatusNotFound:
		err = command.Advise(err, "flotilla txn locks; the transaction may have ended meanwhile")
	case refused != nil && refused.StatusCode == http.StatusConflict && !req.DryRun:
		err = command.Advise(err, fmt.Sprintf("flotilla txn end %d again", start))
	}
	return e, err
}

func printEndPlan(w io.Writer, prefix string, e *admin.Ending) {
	for _, p := range e.Parts {
		fmt.Fprintf(w, "%stransaction %d, started %s with primary key %s, %s.\n",
			prefix, e.Start.Timestamp, command.WallTime(e.Start.Time), command.Printable(p.Primary), findings[txnend.Finding(p.Found)])
		if p.Commit == 0 {
			printKeyList(w, command.Count(p.Locks, "lock")+" will be rolled back", p.Keys, p.Locks)
		} else {
			printKeyList(w, fmt.Sprintf("%s will be committed at %d", command.Count(p.Locks, "lock"), p.Commit), p.Keys, p.Locks)
		}
		printKeyList(w, "committed already", p.Committed, len(p.Committed))
		printKeyList(w, "not written, and lost for this transaction", p.Lost, len(p.Lost))
	}
	if e.Omitted > 0 {
		fmt.Fprintf(w, "%s%s with further primary keys will remain for another run.\n", prefix, command.Count(e.Omitted, "lock"))
	}
}

// printKeyList prints the first keys of a list that has total elements.
func printKeyList(w io.Writer, title string, keys []admin.TxnKey, total int) {
	if total == 0 {
		return
	}
	fmt.Fprintf(w, "  %s:\n", title)
	for _, key := range keys {
		fmt.Fprintf(w, "    %s\n", command.Printable(key))
	}
	if total > len(keys) {
		fmt.Fprintf(w, "  and %d more\n", total-len(keys))
	}
}

func printEnded(con *command.Console, f *kvFlags, e *admin.Ending) error {
	if f.JSON() {
		if err := con.PrintJSON(endingOf(e, true)); err != nil {
			return err
		}
	} else {
		for _, p := range e.Parts {
			if p.Commit == 0 {
				con.Printf("transaction %d: rolled back %s\n", e.Start.Timestamp, command.Count(p.Locks, "lock"))
			} else {
				con.Printf("transaction %d: committed %s at %d\n", e.Start.Timestamp, command.Count(p.Locks, "lock"), p.Commit)
			}
			printKeyList(con.Out, "not written", p.Lost, len(p.Lost))
		}
	}
	if e.Omitted > 0 {
		return command.Advise(command.NotMet("the transaction still holds "+command.Count(e.Omitted, "lock")), fmt.Sprintf("flotilla txn end %d again", e.Start.Timestamp))
	}
	return nil
}

// ending is the JSON of txn end. Its keys are in the notation of the command line.
type ending struct {
	Start   uint64       `json:"start_ts,string"`
	Ended   bool         `json:"ended"`
	Parts   []endingPart `json:"parts"`
	Omitted int          `json:"omitted_locks,omitempty"`
}

type endingPart struct {
	Primary   string   `json:"primary"`
	Found     string   `json:"found"`
	Outcome   string   `json:"outcome"`
	Commit    uint64   `json:"commit_ts,string,omitempty"`
	Locks     int      `json:"locks"`
	Keys      []string `json:"keys"`
	Committed []string `json:"committed_keys,omitempty"`
	Lost      []string `json:"lost_keys,omitempty"`
}

func endingOf(e *admin.Ending, ended bool) ending {
	texts := func(keys []admin.TxnKey) (all []string) {
		for _, key := range keys {
			all = append(all, command.Printable(key))
		}
		return all
	}
	x := ending{Start: e.Start.Timestamp, Ended: ended, Omitted: e.Omitted}
	for _, p := range e.Parts {
		outcome := txnCommitted
		if p.Commit == 0 {
			outcome = txnRolledBack
		}
		x.Parts = append(x.Parts, endingPart{
			Primary: command.Printable(p.Primary), Found: p.Found, Outcome: outcome, Commit: p.Commit, Locks: p.Locks,
			Keys: texts(p.Keys), Committed: texts(p.Committed), Lost: texts(p.Lost),
		})
	}
	return x
}
