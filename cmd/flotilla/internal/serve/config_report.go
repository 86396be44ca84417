package serve

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// printConfig is the output of --print-config. JSON has the same sections and keys as the file.
func printConfig(con *command.Console, target any, asJSON bool) error {
	text, err := config.Print(target)
	if err != nil {
		return err
	}
	if !asJSON {
		_, err = con.Out.Write(text)
		return err
	}
	values := make(map[string]any)
	if err := toml.Unmarshal(text, &values); err != nil {
		return err
	}
	return con.PrintJSON(values)
}

// configCheck is the output of --check-config.
type configCheck struct {
	Valid    bool     `json:"valid"`
	Errors   []string `json:"errors"`
	Warnings []string `json:"warnings"`
}

// checkConfig reports the outcome of --check-config. wrong holds the errors found so far.
func (r *roleFlags) checkConfig(con *command.Console, target roleConfig, wrong config.Errors) (err error) {
	if len(wrong) == 0 {
		err = target.CheckFiles()
		wrong = locate(err, r.places, nil)
	}
	if len(wrong) > 0 {
		err = command.BadConfig(wrong)
	}
	check := configCheck{Valid: err == nil, Errors: []string{}, Warnings: append(r.places.PathWarnings(target), r.warnings...)}
	if r.output.JSON() {
		if err != nil {
			check.Errors = strings.Split(err.Error(), "\n")
		}
		return cmp.Or(err, con.PrintJSON(check))
	}
	for _, warning := range check.Warnings {
		con.Notef("warning: %s", warning)
	}
	if err == nil {
		_, err = fmt.Fprintln(con.Err, "the configuration is valid")
	}
	return err
}
