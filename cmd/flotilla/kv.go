package main

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/spf13/cobra"
)

// kvFlags are shared by the kv commands.
type kvFlags struct {
	clusterFlags
	outputFlag
}

func (a *app) kv() *cobra.Command {
	f := &kvFlags{}
	c := &cobra.Command{
		Use:   "kv",
		Short: "Read and write raw keys",
		Long: "Read and write raw keys.\n\nKeys and values are taken as they are typed, or with a prefix:\n" +
			"  text:hex:61   the text \"hex:61\"\n  hex:6b6579    bytes in hex\n  b64:a2V5      bytes in base64\n  esc:a\\x00b    a Go string without its quotes\n" +
			"Output uses the same notation.",
		Args: subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.clusterFlags.add(c)
	f.outputFlag.add(c)
	c.AddCommand(a.kvPut(f), a.kvGet(f), a.kvRemove(f), a.kvScan(f), a.kvSwap(f))
	return c
}

// pairJSON is a key and its value in JSON, in the notation of the command line.
type pairJSON struct {
	Key   string  `json:"key"`
	Value *string `json:"value,omitempty"`
	TTL   float64 `json:"ttl_seconds,omitempty"`
}

func (a *app) printJSON(v any) error {
	e := json.NewEncoder(a.out)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

func ttlFlag(c *cobra.Command) *ttl {
	t := new(ttl)
	c.Flags().Var(t, "ttl", "time to live, in whole seconds; 0 means no expiry")
	return t
}

// ttl is a duration that is not negative.
type ttl time.Duration

func (t *ttl) String() string { return time.Duration(*t).String() }

func (t *ttl) Type() string { return "duration" }

func (t *ttl) Set(text string) error {
	d, err := time.ParseDuration(text)
	switch {
	case err != nil:
		return errors.New("not a duration like 90s or 1h")
	case d < 0:
		return errors.New("a time to live must not be negative")
	}
	*t = ttl(d)
	return nil
}
