package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/flotillakv/flotilla/quantity"
)

// acceptDays makes the duration flags of c and of all commands below it accept days, as in 7d.
func acceptDays(c *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		if f.Value.Type() != "duration" {
			return
		}
		f.Value = withDays{f.Value}
		if f.DefValue == "0s" {
			f.DefValue = "0" // the help omits only this spelling for types that pflag does not know
		}
	}
	c.Flags().VisitAll(wrap)
	c.PersistentFlags().VisitAll(wrap)
	for _, sub := range c.Commands() {
		acceptDays(sub)
	}
}

// withDays passes a duration to a flag in the notation of package time.
type withDays struct{ pflag.Value }

func (w withDays) Set(text string) error {
	d, err := quantity.ParseDuration(text)
	if err != nil {
		return err
	}
	return w.Value.Set(d.String())
}
