package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Config returns the command config.
func Config(con *command.Console) *cobra.Command {
	f, yes := &clusterFlags{}, false
	c := &cobra.Command{
		Use:   "config",
		Short: "Show and change the settings of the cluster",
		Long: `Show and change the settings of the whole cluster, without a restart.

A change is stored in the cluster, also for later servers. It overrides their configuration
files, environment variables and flags until you reset it. See docs/run/settings.md.`,
		Args: command.Subcommand,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	f.Add(c)
	// Each subcommand makes its change, and then shows the keys.
	sub := func(c *cobra.Command, parse func(arg string) (key string, value any, err error)) *cobra.Command {
		c.RunE = func(_ *cobra.Command, args []string) error {
			values := make(map[string]any)
			for _, arg := range args {
				key, value, err := parse(arg)
				if err != nil {
					return err
				}
				if key == "log.level" {
					return command.Usage(errors.New("log.level belongs to one process: send it to that process with POST /config"))
				}
				values[key] = value
			}
			if !yes {
				if err := confirmFewerReplicas(con, f, values); err != nil {
					return err
				}
				if err := confirmShorterHistory(con, f, values); err != nil {
					return err
				}
			}
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
				if len(values) > 0 {
					if _, err := api.ChangeSettings(ctx, values); err != nil {
						return cmp.Or(explainFileKey(values), asUsage(err))
					}
				}
				names := func(key string) bool {
					return slices.ContainsFunc(args, func(arg string) bool { return strings.Contains(arg, key) })
				}
				if names("leader-zones") {
					defer warnOfMemberZones(ctx, con, api)
				}
				if names("location-labels") || names("leader-zones") || names("isolation-level") || names("max-replicas") {
					defer warnOfLocations(ctx, con, api)
				}
				list, raw, err := api.Settings(ctx)
				if err != nil {
					return err
				}
				return con.PrintResult(&f.Format, raw, func() { printSettings(con.Out, onlyNamed(list, values)) })
			})
		}
		return c
	}
	show := sub(&cobra.Command{
		Use:   "show",
		Short: "Show the current settings and their sources",
		Args:  cobra.NoArgs,
	}, nil)
	show.SuggestFor = []string{"get", "list"}
	set := sub(&cobra.Command{
		Use:   "set KEY=VALUE...",
		Short: "Change settings",
		Long: `Change one or more settings. If any value is invalid, nothing is changed.

Separate the elements of a list with commas, as in location-labels=zone,host.`,
		Example: `  flotilla config set gc.life-time=7d
  flotilla config set console.browse-keys=true`,
		Args: cobra.MinimumNArgs(1),
	}, parseSetting)
	reset := sub(&cobra.Command{
		Use:     "reset KEY...",
		Aliases: []string{"unset"},
		Short:   "Reset settings to their configured values",
		Long: `Undo flotilla config set for the given keys. Each server then uses the value from its own
configuration again.`,
		Args: cobra.MinimumNArgs(1),
	},
		func(key string) (string, any, error) { return key, nil, nil })
	for _, change := range []*cobra.Command{set, reset} {
		change.Flags().BoolVar(&yes, "yes", false, "skip the warning and the confirmation if replicas or old versions would be deleted")
	}
	c.AddCommand(show, set, reset, confirmSettings(con, f))
	return c
}

func parseSetting(arg string) (key string, value any, err error) {
	key, text, found := strings.Cut(arg, "=")
	switch {
	case !found:
		return "", nil, command.Usage(fmt.Errorf("%q is not KEY=VALUE", arg))
	case json.Valid([]byte(text)): // as show prints it
		return key, json.RawMessage(text), nil
	}
	return key, text, nil
}

// onlyNamed returns the settings that a change has named, or all if there was no change. As in PD, a
// name may lack its section.
func onlyNamed(list []admin.Setting, values map[string]any) []admin.Setting {
	if len(values) == 0 {
		return list
	}

	var named []admin.Setting
	for _, s := range list {
		_, short, _ := strings.Cut(s.Key, ".")
		_, hasFull := values[s.Key]
		_, hasShort := values[short]
		if hasFull || hasShort {
			named = append(named, s)
		}
	}
	return named
}

func printSettings(w io.Writer, list []admin.Setting) {
	t := command.NewTable(w, "key", "value", "from")
	for _, s := range list {
		value, _ := json.Marshal(s.Value) // it was decoded from JSON
		t.AppendRow(table.Row{s.Key, strings.Trim(string(value), `"`), origin(s)})
	}
	t.Render()
}

// origin says where the value in force comes from.
func origin(s admin.Setting) string {
	if s.Changed {
		return "config set"
	}
	switch s.Source {
	case "default":
		return s.Source
	case "store", "gateway":
		return "a " + s.Source + "'s configuration"
	case "scheduler":
		return "another scheduler"
	case "file", phrase.Flag, phrase.Variable:
		return s.Source + " " + s.Place
	}
	return "configuration"
}
