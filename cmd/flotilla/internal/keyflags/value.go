package keyflags

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/quantity"
)

// ShowTTL adds the flag --ttl of a read.
func ShowTTL(flags *pflag.FlagSet) *bool {
	return flags.Bool("ttl", false, "also print the remaining TTL, in seconds")
}

// TTL adds the flag --ttl of a write.
func TTL(flags *pflag.FlagSet) *time.Duration {
	d := new(time.Duration)
	flags.Var((*ttl)(d), "ttl", "time to live, such as 30s or 7d; 0 means no expiry")
	return d
}

// ttl is a duration that is not negative.
type ttl time.Duration

func (t *ttl) String() string { return time.Duration(*t).String() }

func (t *ttl) Type() string { return "duration" }

func (t *ttl) Set(text string) error {
	d, err := quantity.ParseDuration(text)
	switch {
	case err != nil:
		return err
	case d < 0:
		return errors.New("a time to live must not be negative")
	}
	*t = ttl(d)
	return nil
}

// Absent adds the flag --absent of a compare-and-swap.
func Absent(flags *pflag.FlagSet) *bool {
	return flags.Bool("absent", false, "set the key only if it does not exist")
}

// ParseDelta reads the optional argument of an increment.
func ParseDelta(args []string) (int64, error) {
	if len(args) == 0 {
		return 1, nil
	}
	delta, err := strconv.ParseInt(args[0], 10, 64)
	if err != nil {
		return 0, command.Usage(fmt.Errorf("the delta %q is not an integer of 64 bits, such as 5 or -1",
			command.Abridged(args[0])))
	}
	return delta, nil
}
