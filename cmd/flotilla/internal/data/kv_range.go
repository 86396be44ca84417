package data

import (
	"bytes"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/bulk"
)

func prefixFlag(c *cobra.Command) *string {
	return c.Flags().String("prefix", "", "select only keys with this prefix; the bounds of the range must also have it")
}

// parseRange returns the range [from, to) of the keys that have a prefix and lie within up to two
// bounds. An empty bound is no bound.
func parseRange(prefixArg string, boundArgs ...string) (from, to []byte, err error) {
	prefix, err := command.ParseBytes(prefixArg)
	if err != nil {
		return nil, nil, err
	}
	given, err := command.ParseAll(boundArgs)
	if err != nil {
		return nil, nil, err
	}
	bounds := [2][]byte{prefix, bulk.PrefixEnd(prefix)}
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
