package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// maxParts limits one pre-split.
const maxParts = 4096

// alphabets holds the characters that may follow a prefix, in ascending order. Empty means any byte.
var alphabets = map[string]string{"bytes": "", "digits": "0123456789", "hex": "0123456789abcdef", "letters": "abcdefghijklmnopqrstuvwxyz"}

func (a *app) regionPresplit(f *regionFlags) *cobra.Command {
	var prefix, alphabet, wanted string
	c := &cobra.Command{
		Use: "presplit PARTS", Short: "Split the keys with a prefix into equal parts, and scatter them, before a bulk load", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			parts, err := strconv.Atoi(args[0])
			letters, known := alphabets[alphabet]
			switch {
			case err != nil || parts < 2 || parts > maxParts:
				return &usageError{fmt.Errorf("%q is not a number of parts between 2 and %d", args[0], maxParts)}
			case !known:
				return &usageError{fmt.Errorf("--alphabet %q is not bytes, digits, hex or letters", alphabet)}
			}
			is, err := parseSplitKind(wanted)
			if err != nil {
				return err
			}
			start, err := parseBytes(prefix)
			if err != nil {
				return err
			}
			f.waitLong(c, 2*time.Minute)
			return a.presplit(f, is, append([][]byte{start}, cutsAfter(start, letters, parts)...))
		},
	}
	c.Flags().StringVar(&prefix, "prefix", "", "the common beginning of the keys")
	c.Flags().StringVar(&alphabet, "alphabet", "bytes", "what follows the prefix, evenly spread: bytes, digits, hex or letters")
	c.Flags().StringVar(&wanted, "kind", "", "raw or transactional; needed before the cluster's first write")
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

// presplit makes a region begin at each key, and scatters those regions.
func (a *app) presplit(f *regionFlags, wanted kind.Kind, starts [][]byte) error {
	is, err := f.splitKind(wanted)
	switch {
	case err != nil:
		return err
	case is == kind.Undecided:
		return &usageError{errors.New("the cluster holds no data yet, and its kinds of keys are split differently: add --kind raw or --kind transactional")}
	}
	for i, key := range starts {
		starts[i] = regionKeysOf(is).stored(regionKey{key: key})
	}
	return f.withAPI(func(ctx context.Context, api *admin.Client) error {
		regions, err := splitRegions(ctx, api, hexAll(starts))
		if err != nil {
			return err
		}
		return a.scatter(ctx, f, api, regions)
	})
}

// splitRegions waits until a region begins at each key, and returns those regions. The scheduler
// waits only some seconds in one call. Earlier releases do not say whether a split is pending, so
// the command also asks again after any progress.
func splitRegions(ctx context.Context, api *admin.Client, keys []string) ([]uint64, error) {
	for exist := 0; ; {
		split, _, err := api.SplitRegions(ctx, keys)
		if err != nil {
			return nil, stoppedWaiting(ctx, err, fmt.Sprintf("the %d parts are not complete, and not scattered", len(keys)), "the same command again, with a longer --timeout")
		}
		switch {
		case split.Percent == 100:
			return split.Regions, nil
		case split.Why != "", !split.Pending && len(split.Regions) <= exist:
			why := cmp.Or(split.Why, "flotilla operator list --ended shows a rejection")
			return nil, &notMet{fmt.Sprintf("only %d of %d parts exist: %s", len(split.Regions), len(keys), why)}
		}
		exist = len(split.Regions)
	}
}

func (a *app) regionScatter(f *regionFlags) *cobra.Command {
	return &cobra.Command{
		Use: "scatter ID...", Short: "Give each store an equal share of these regions' replicas and leaders", Args: cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			regions, err := parseIDs(args)
			if err != nil {
				return err
			}
			regions = slices.Compact(slices.Sorted(slices.Values(regions)))
			return f.withAPI(func(ctx context.Context, api *admin.Client) error { return a.scatter(ctx, f, api, regions) })
		},
	}
}

func (a *app) scatter(ctx context.Context, f *regionFlags, api *admin.Client, regions []uint64) error {
	begun, _, err := api.ScatterRegions(ctx, regions)
	if err != nil {
		return err
	}
	begun.Regions = regions
	if err := a.printAnswer(f, begun, func() {
		fmt.Fprintf(a.out, "scattering %s; flotilla operator list shows the moves\n", count(len(regions), "region"))
	}); err != nil || begun.Percent == 100 {
		return err
	}
	return &notMet{fmt.Sprintf("only %d %% of the regions could be scattered now: %s; run the command again for the others", begun.Percent, begun.Why)}
}
