package keyflags

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

// Removal holds the flags that select the range of rm.
type Removal struct {
	from, to string
	Prefix   *string
	all, yes bool
	Batches  bool
	given    func(flag string) bool
}

// NewRemoval adds the flags, except --batches.
func NewRemoval(flags *pflag.FlagSet) *Removal {
	r := &Removal{Prefix: Prefix(flags), given: flags.Changed}
	flags.StringVar(&r.from, "from", "", "first key of the range")
	flags.StringVar(&r.to, "to", "", "end of the range (exclusive)")
	flags.BoolVar(&r.all, "all", false, "remove all keys, or all keys from --from or up to --to")
	flags.BoolVar(&r.yes, "yes", false, "confirm the removal of a range")
	return r
}

// Range returns the keys [from, to) that the flags select.
func (r *Removal) Range() (from, to []byte, err error) { return ParseRange(*r.Prefix, r.from, r.to) }

// Ranged reports whether the flags select a range.
func (r *Removal) Ranged() bool {
	return r.all || r.given("from") || r.given("to") || r.given("prefix")
}

// Check rejects a range that may be a slip. A script's unset variable expands to "", which would
// remove everything.
func (r *Removal) Check(keys []string) error {
	empty := func(arg string) bool {
		_, rest := command.Notation(arg)
		return rest == ""
	}
	switch prefixed := r.given("prefix"); {
	case !r.Ranged() && len(keys) == 0:
		return errors.New("give at least one key, --prefix, or --from and --to")
	case !r.Ranged() && r.Batches:
		return errors.New("--batches is only for a range: give --prefix, --from and --to, or --all")
	case !r.Ranged():
		return nil
	case len(keys) > 0:
		return errors.New("give keys or a range, not both")
	case prefixed && r.all:
		return errors.New("give --prefix or --all, not both")
	case prefixed && empty(*r.Prefix):
		return errors.New("--prefix is empty; --all removes all keys")
	case prefixed && (r.given("from") && empty(r.from) || r.given("to") && empty(r.to)):
		return errors.New("--from or --to is empty; omit it to remove up to that end of the prefix")
	case !prefixed && !r.all && (r.from == "" || r.to == ""): // "hex:" names an end of the key space
		return errors.New("--from and --to must both be given and not be empty; --all removes up to the ends of the key space")
	case !r.yes:
		return errors.New("removing a range needs --yes")
	}
	return nil
}
