package admin

import (
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func regionSplit(con *command.Console, f *clusterFlags) *cobra.Command {
	policy, wanted := "approximate", ""
	w := operatorFlags{}
	c := &cobra.Command{
		Use:   "split ID [KEY...]",
		Short: "Split a region",
		Long:  `Split a region at the given keys. Without a key, split it in the middle.`,
		Args:  cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			id, err := command.ParseIDs(args[:1])
			if err != nil {
				return err
			}
			if !slices.Contains([]string{"approximate", "scan"}, policy) {
				return command.Usage(fmt.Errorf("--policy %q is not approximate or scan", policy))
			}
			req := admin.OperatorRequest{Name: "split-region", Region: id[0], Policy: policy}
			is, err := command.ParseKind(wanted)
			if err != nil {
				return err
			}
			if len(args) > 1 {
				keys, err := splitKeys(f, is, args[1:])
				if err != nil {
					return err
				}
				req.Policy, req.Keys = "usekey", hexAll(keys)
			}
			return operate(con, f, w, id[0], req)
		},
	}
	c.Flags().StringVar(&policy, "policy", policy, "method for finding the middle: approximate or scan")
	c.Flags().StringVar(&wanted, "kind", "", "kind of the keys before the cluster's first write: transactional (the default), or raw, which makes the cluster raw")
	w.add(c)
	return c
}

// splitKeys returns the stored keys at which a region is to split.
func splitKeys(f *clusterFlags, wanted kind.Kind, args []string) ([][]byte, error) {
	given := make([]command.RegionKey, len(args))
	for i, arg := range args {
		var err error
		if given[i], err = command.ParseRegionKey(arg); err != nil {
			return nil, err
		}
	}
	is, err := f.splitKind(wanted)
	if err != nil {
		return nil, err
	}
	keys := make([][]byte, len(given))
	for i, key := range given {
		keys[i] = command.RegionKeysOf(is).Stored(key)
	}
	return keys, nil
}

// splitKind returns the kind of keys for a split: the cluster's or, before its first write, the one
// that --kind names. Without --kind, that split is for transactional keys, and decides nothing.
func (f *clusterFlags) splitKind(wanted kind.Kind) (kind.Kind, error) {
	is, err := f.clusterKind()
	switch {
	case err != nil || wanted == "":
		return is, err
	case is != kind.Undecided && (wanted == kind.Transactional) != (is == kind.Transactional):
		return "", command.NotMet(fmt.Sprintf("the cluster is not %s: drop --kind", wanted))
	}
	return wanted, nil
}

// hexAll returns the keys sorted, once each and in hexadecimal, as the scheduler requires.
func hexAll(keys [][]byte) []string {
	list := make([]string, len(keys))
	for i, k := range keys {
		list[i] = hex.EncodeToString(k)
	}
	slices.Sort(list)
	return slices.Compact(list)
}
