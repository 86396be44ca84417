package keyflags

import (
	"bytes"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client"
)

// Prefix adds the flag --prefix.
func Prefix(flags *pflag.FlagSet) *string {
	return flags.String("prefix", "", "select only keys with this prefix; the bounds of the range must also have it")
}

// ParseRange returns the range [from, to) of the keys that have a prefix and lie within up to two
// bounds. An empty bound is no bound.
func ParseRange(prefixArg string, boundArgs ...string) (from, to []byte, err error) {
	prefix, err := command.ParseBytes(prefixArg)
	if err != nil {
		return nil, nil, err
	}
	given, err := command.ParseAll(boundArgs)
	if err != nil {
		return nil, nil, err
	}
	bounds := [2][]byte{prefix, base.PrefixEnd(prefix)}
	for i, bound := range given {
		if len(bound) == 0 {
			continue
		}
		if !bytes.HasPrefix(bound, prefix) {
			return nil, nil, command.Usage(fmt.Errorf("the bound %s does not begin with the prefix %s: give the whole key", command.AsTyped(boundArgs[i]), command.AsTyped(prefixArg)))
		}
		bounds[i] = bound
	}
	return bounds[0], bounds[1], nil
}

// Scan adds the flags that set the fields of s, except its range. s.Limit is the default.
func Scan(flags *pflag.FlagSet, s *client.Scan) {
	flags.IntVar(&s.Limit, "limit", s.Limit, "maximum number of keys to print; 0 prints all")
	flags.BoolVar(&s.Reverse, "reverse", false, "scan in descending order")
	flags.BoolVar(&s.KeyOnly, "keys-only", false, "omit the values")
}
