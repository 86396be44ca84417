package serve

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/serverconfig"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/logging"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// roleFlags are the flags of a role: the configuration file, the flags that print
// or validate it, and short names for some keys.
type roleFlags struct {
	file         string
	print, check bool
	output       command.Format
	sets         []string
	keys         map[string]string // flag to key
	aliases      map[string]string // variable to key, in addition to the variables named after keys
	places       config.Places     // set by load
	warnings     []string          // about misspelled variables; set by load
}

func (r *roleFlags) add(c *cobra.Command, keys map[string][2]string) {
	f := c.Flags()
	f.BoolVar(&r.print, "print-config", false, "print the effective configuration and exit")
	f.BoolVar(&r.check, "check-config", false, "validate the configuration and exit")
	r.output.AddLocal(c, "output format of --print-config and --check-config: table or json")
	r.addSettings(c, keys)
	r.restartAfterTemporaryErrors(c)
}

// addSettings adds the flags that set keys.
func (r *roleFlags) addSettings(c *cobra.Command, keys map[string][2]string) {
	f := c.Flags()
	f.StringVarP(&r.file, "config", "C", "", "path of the configuration file (TOML)")
	f.StringArrayVar(&r.sets, "set", nil, "set a configuration key, as section.key=value; can be repeated")
	r.keys = make(map[string]string)
	for flag, key := range keys {
		r.keys[flag] = key[0]
		switch usage := key[1] + " (" + key[0] + ")"; flag {
		case "labels", "etcd":
			f.Var(new(joined), flag, usage)
		case "staged":
			f.Bool(flag, false, usage)
		default:
			f.String(flag, "", usage)
		}
	}
}

// joined is a flag whose repetitions add up, as if they were separated by commas.
type joined []string

func (j *joined) Set(text string) error { *j = append(*j, text); return nil }
func (j *joined) String() string        { return strings.Join(*j, ",") }
func (*joined) Type() string            { return "string" }

// roleConfig is the configuration of a role, or of flotilla server.
type roleConfig = serverconfig.Section

// load fills target, which holds the defaults, and validates it. done reports whether the flags
// asked only to print or validate the configuration.
func (r *roleFlags) load(c *cobra.Command, con *command.Console, target roleConfig) (done bool, err error) {
	if c.Flags().Changed("output") && !r.print && !r.check {
		return true, command.Usage(errors.New("--output is only for --print-config and --check-config; the key log.format sets the format of the log"))
	}
	wrong, err := r.read(c, target)
	switch {
	case err != nil:
		return false, err
	case r.check && !r.print:
		return true, r.checkConfig(con, target, wrong)
	case len(wrong) > 0:
		return r.print, command.BadConfig(wrong)
	case r.print:
		for _, warning := range r.warnings {
			con.Notef("warning: %s", warning)
		}
		return true, printConfig(con, inForce(target), r.output.JSON())
	}
	return false, nil
}

// begin loads the configuration of a server, and opens its log. logConfig points into target. Without
// a log, the command ends with the error, which is nil after a successful --print-config or --check-config.
func (r *roleFlags) begin(c *cobra.Command, con *command.Console, target roleConfig, logConfig *logging.Config) (*processLog, error) {
	if done, err := r.load(c, con, target); done {
		return nil, err
	} else if err != nil {
		return nil, logStartError(*logConfig, err)
	}

	log, err := openLog(con.Err, *logConfig)
	if err != nil {
		return nil, err
	}
	for _, warning := range r.warnings { // standard error may have to be a log in JSON
		log.Warn("a variable may be misspelled", "detail", warning)
	}
	return log, nil
}

// read fills target from the file, the environment and the flags, and returns its invalid settings.
func (r *roleFlags) read(c *cobra.Command, target roleConfig) (config.Errors, error) {
	layers := config.Layers{File: r.file, Environ: os.Environ(), Aliases: r.aliases}
	for _, flag := range slices.Sorted(maps.Keys(r.keys)) { // for a stable order of errors
		if c.Flags().Changed(flag) {
			layers.Flags = append(layers.Flags, config.Flag{Name: flag, Key: r.keys[flag], Value: c.Flag(flag).Value.String()})
		}
	}
	for _, text := range r.sets {
		key, value, found := strings.Cut(text, "=")
		if !found {
			return nil, command.Usage(fmt.Errorf("--set %q is not section.key=value", text))
		}
		layers.Sets = append(layers.Sets, config.Flag{Name: "set", Key: key, Value: value})
	}
	places, err := layers.Apply(target)
	r.places, r.warnings = places, layers.VariableWarnings(target)
	fitDefaults(target, places)
	var wrong config.Errors
	errors.As(err, &wrong)
	if places != nil {
		wrong = append(wrong, locate(target.Validate(), places, wrong)...)
	}
	if !r.print {
		wrong = append(wrong, checkHost(target, places)...)
	}
	sortByLine(wrong)
	return wrong, nil
}

// fitDefaults sets the defaults that depend on the machine or on other keys.
func fitDefaults(target roleConfig, places config.Places) {
	switch c := target.(type) {
	case *serverconfig.Config:
		for name, section := range c.Sections() {
			fitDefaults(section, places.Within(name))
		}
	case *node.Config:
		if _, set := places["storage.reserve-space"]; !set {
			raiseReserve(&c.Storage, vfs.Default.GetDiskUsage)
		}
	case *server.Config:
		if _, set := places["new-cluster.permissions"]; !set {
			c.NewCluster.Permissions = caller.Secured(&c.Security)
		}
	}
}

// inForce fills in the values that a store would choose at its start.
func inForce(target any) any {
	switch c := target.(type) {
	case *serverconfig.Config:
		settled := c.Settled()
		settled.Store = settled.Store.InForce()
		return settled
	case *node.Config:
		return c.InForce()
	}
	return target
}
