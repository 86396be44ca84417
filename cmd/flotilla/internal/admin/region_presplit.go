package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// maxParts limits one pre-split.
const maxParts = 4096

// alphabets holds the characters that may follow a prefix, in ascending order. Empty means any byte.
var alphabets = map[string]string{"bytes": "", "digits": "0123456789", "hex": "0123456789abcdef", "letters": "abcdefghijklmnopqrstuvwxyz"}

func regionPresplit(con *command.Console, f *clusterFlags) *cobra.Command {
	var prefix, alphabet, wanted string
	c := &cobra.Command{
		Use:   "presplit PARTS",
		Short: "Split and scatter a key range before a bulk load",
		Long: `Split the range of keys that have a prefix into PARTS regions of equal width, and scatter these
regions across the stores. Do this before a bulk load, so that all stores share the writes.

Set --alphabet to the characters that follow the prefix in your keys. The default timeout is two
minutes.`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			parts, err := strconv.Atoi(args[0])
			letters, known := alphabets[alphabet]
			switch {
			case err != nil || parts < 2 || parts > maxParts:
				return command.Usage(fmt.Errorf("%q is not a number of parts between 2 and %d", args[0], maxParts))
			case !known:
				return command.Usage(fmt.Errorf("--alphabet %q is not bytes, digits, hex or letters", alphabet))
			}
			is, err := command.ParseKind(wanted)
			if err != nil {
				return err
			}
			command.Prefix(prefix).Note(con)
			start, err := command.ParseBytes(prefix)
			if err != nil {
				return err
			}
			f.WaitLong(c, 2*time.Minute)
			return presplit(con, f, is, append([][]byte{start}, cutsAfter(start, letters, parts)...))
		},
	}
	c.Flags().StringVar(&prefix, "prefix", "", "common prefix of the keys")
	c.Flags().StringVar(&alphabet, "alphabet", "bytes", "characters that follow the prefix: bytes, digits, hex or letters")
	c.Flags().StringVar(&wanted, "kind", "", "kind of the keys: raw or transactional; required in a keyspace that has both, and raw makes a new cluster raw")
	f.AddKeyspace(c)
	return c
}

// cutsAfter returns the keys that divide the keys with a prefix into parts.
func cutsAfter(prefix []byte, letters string, parts int) (cuts [][]byte) {
	base := len(letters)
	if base == 0 {
		base = 256
	}
	for i := 1; i < parts; i++ {
		key := slices.Clone(prefix)
		// The digits of i/parts, until it is exact or a part is within a tenth of its share.
		for rest, scale := i, 1; rest > 0 && scale < 10*parts; scale *= base {
			digit := byte(rest * base / parts)
			if rest = rest * base % parts; letters != "" {
				digit = letters[digit]
			}
			key = append(key, digit)
		}
		cuts = append(cuts, key)
	}
	return cuts
}

// presplitForm returns the prefix of the keyspace, if there is one, and the kind that the bounds have.
func (f *clusterFlags) presplitForm(wanted kind.Kind) (prefix []byte, is kind.Kind, err error) {
	switch k, err := f.LookUpKeyspace(); {
	case err != nil:
		return nil, "", err
	case !k.V2:
		is, err = f.splitKind(wanted)
		return k.TxnPrefix, is, err
	case k.Kind != "" && wanted != "" && wanted != k.Kind:
		return nil, "", command.Advise(command.NotMet(fmt.Sprintf("keyspace %q holds %s keys", k.Name, k.Kind)), "drop --kind")
	case cmp.Or(k.Kind, wanted) == kind.Raw: // its bounds are encoded too
		return k.RawPrefix, kind.Transactional, nil
	case cmp.Or(k.Kind, wanted) == kind.Transactional:
		return k.TxnPrefix, kind.Transactional, nil
	}
	return nil, "", command.Usage(fmt.Errorf("keyspace %q has both kinds of keys: add --kind raw or --kind transactional", f.Keyspace))
}

// presplit makes a region begin at each key, and scatters those regions.
func presplit(con *command.Console, f *clusterFlags, wanted kind.Kind, starts [][]byte) error {
	prefix, is, err := f.presplitForm(wanted)
	if err != nil {
		return err
	}
	for i, key := range starts {
		starts[i] = command.RegionKeysOf(is).Stored(command.RegionKey{Key: slices.Concat(prefix, key)})
	}
	return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
		regions, err := splitRegions(ctx, api, hexAll(starts))
		if err != nil {
			return err
		}
		return scatter(ctx, con, f, api, regions)
	})
}

// splitRegions waits until a region begins at each key, and returns those regions. The scheduler
// waits only some seconds in one call.
func splitRegions(ctx context.Context, api *admin.Client, keys []string) ([]uint64, error) {
	for {
		split, _, err := api.SplitRegions(ctx, keys)
		if err != nil {
			return nil, command.StoppedWaiting(ctx, err, fmt.Sprintf("the %d parts are not complete, and not scattered", len(keys)), "the same command again, with a longer --timeout")
		}
		switch {
		case split.Percent == 100:
			return split.Regions, nil
		case !split.Pending:
			return nil, command.NotMet(fmt.Sprintf("only %d of %d parts exist: %s", len(split.Regions), len(keys), split.Why))
		}
	}
}

func regionScatter(con *command.Console, f *clusterFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "scatter ID...",
		Short: "Spread regions evenly across the stores",
		Long: `Move the replicas and leaders of the given regions, so that each store has an equal share of
them.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			regions, err := command.ParseIDs(args)
			if err != nil {
				return err
			}
			regions = slices.Compact(slices.Sorted(slices.Values(regions)))
			return f.WithAPI(func(ctx context.Context, api *admin.Client) error { return scatter(ctx, con, f, api, regions) })
		},
	}
}

func scatter(ctx context.Context, con *command.Console, f *clusterFlags, api *admin.Client, regions []uint64) error {
	begun, _, err := api.ScatterRegions(ctx, regions)
	if err != nil {
		return err
	}
	begun.Regions = regions
	if err := con.PrintResult(&f.Format, begun, func() {
		fmt.Fprintf(con.Out, "scattering %s; flotilla operator list shows the moves\n", command.Count(len(regions), "region"))
	}); err != nil || begun.Percent == 100 {
		return err
	}
	return command.NotMet(fmt.Sprintf("only %d %% of the regions could be scattered now: %s; run the command again for the others", begun.Percent, begun.Why))
}
