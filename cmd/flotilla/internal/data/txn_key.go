package data

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

// keyHistory is the output of txn key.
type keyHistory struct {
	Key     string      `json:"key"`
	Lock    *keyLock    `json:"lock"`
	Records []keyRecord `json:"records"`

	Truncated bool `json:"truncated,omitempty"` // the key has older records
}

type keyLock struct {
	Effect client.Effect `json:"effect"`
	lockHolder
}

type keyRecord struct {
	Effect client.Effect `json:"effect"`
	Time   string        `json:"time"` // of the commit, or of a rolled back transaction's start
	Commit uint64        `json:"commit_ts,string,omitempty"`
	Start  uint64        `json:"start_ts,string"`
	Value  *string       `json:"value,omitempty"`

	Expires string `json:"expires,omitempty"` // the deadline of the value
}

func txnKey(con *command.Console, f *kvFlags) *cobra.Command {
	limit := 0
	c := &cobra.Command{
		Use:   "key KEY",
		Short: "Show the lock and the versions of a key",
		Long: `Show the lock, the versions and the rollback records of a key, newest first. The command changes
nothing. If a version has a deadline, the column EXPIRES shows it.

The START column identifies the transaction. You can pass a value of the COMMIT or TIME column
to flotilla kv get --at. The table shortens long values, and -o json prints them in full. If the
records exceed the size limit of one response, the store omits the oldest ones, and the command
exits with 4 after printing the others.`,
		Example: "  flotilla txn key account/ada",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			keys, err := f.parseKeys(args[0])
			if err := cmp.Or(err, checkLimit(limit)); err != nil {
				return err
			}
			limit = con.Limit(c, limit)
			return f.WithClient(client.Options{}, func(ctx context.Context, c *client.Client) error {
				h, err := f.readHistory(ctx, con, c, keys[0], limit)
				switch {
				case err != nil:
					return err
				case h.Lock == nil && len(h.Records) == 0:
					return command.NotFound("key " + command.AsTyped(args[0]))
				case f.JSON():
					err = con.PrintJSON(h)
				default:
					printHistory(con, h)
				}
				return cmp.Or(err, h.checkComplete(limit))
			})
		},
	}
	c.Flags().IntVar(&limit, "limit", 20, "maximum number of versions and rollbacks to print"+command.LimitHelp)
	return c
}

// checkComplete returns an error if the store has left out records that are within the limit.
func (h *keyHistory) checkComplete(limit int) error {
	if !h.Truncated || limit > 0 && len(h.Records) == limit {
		return nil
	}
	text := fmt.Sprintf("the key has more records than fit one response, so the store has sent only %d", len(h.Records))
	return command.Advise(command.NotMet(text), "a lower --limit; flotilla kv get --at reads older values")
}

func checkLimit(limit int) error {
	if limit < 0 {
		return command.Usage(fmt.Errorf("--limit %d is negative", limit))
	}
	return nil
}

func (f *kvFlags) readHistory(ctx context.Context, con *command.Console, c *client.Client, key []byte, limit int) (*keyHistory, error) {
	stored, err := c.History(ctx, key)
	if err != nil {
		return nil, err
	}
	h := &keyHistory{Key: command.Printable(key), Records: []keyRecord{}}
	if l := stored.Lock; l != nil {
		now, err := c.Now(ctx)
		if err != nil {
			return nil, err
		}
		holder, err := f.holderOf(ctx, c, *l, now)
		if err != nil {
			return nil, err
		}
		h.Lock = &keyLock{l.Effect, holder}
	}
	h.Truncated = stored.Truncated
	if limit > 0 && len(stored.Records) > limit {
		con.Notef("these are the newest %d of %d records; --limit 0 prints all", limit, len(stored.Records))
		stored.Records, h.Truncated = stored.Records[:limit], true
	}
	for _, r := range stored.Records {
		record := keyRecord{Effect: r.Effect, Time: command.WallTime(max(r.Commit, r.Start).Time()), Commit: uint64(r.Commit), Start: uint64(r.Start)}
		if r.Effect == client.EffectPut {
			record.Value = new(command.Printable(r.Value))
		}
		if !r.Deadline.IsZero() {
			record.Expires = command.WallTime(r.Deadline)
		}
		h.Records = append(h.Records, record)
	}
	return h, nil
}

func printHistory(con *command.Console, h *keyHistory) {
	if l := h.Lock; l == nil {
		con.Printf("key %s is not locked\n", con.Readable(h.Key))
	} else {
		con.Printf("key %s is locked (%s) by transaction %d\n", con.Readable(h.Key), l.Effect, l.Start)
		con.Printf("  started:      %s, %v ago\n  primary key:  %s\n", l.Started, l.age(), l.Primary+l.primaryRemark())
		con.Printf("  state:        %s\n  what ends it: %s\n", l.describe(), l.EndedBy)
	}
	if len(h.Records) == 0 {
		return
	}

	head := []any{"time", "commit", "start", "effect", "value"}
	if slices.ContainsFunc(h.Records, func(r keyRecord) bool { return r.Expires != "" }) {
		head = append(head, "expires")
	}
	t := command.NewTable(con.Out, head...)
	for _, r := range h.Records {
		commit, value := "-", ""
		if r.Commit != 0 {
			commit = fmt.Sprint(r.Commit)
		}
		if r.Value != nil {
			value = command.Abridged(con.Readable(*r.Value))
		}
		t.AppendRow(table.Row{r.Time, commit, fmt.Sprint(r.Start), r.Effect, value, cmp.Or(r.Expires, "-")}[:len(head)])
	}
	t.Render()
}
