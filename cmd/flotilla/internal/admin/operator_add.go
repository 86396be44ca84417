package admin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// addable maps each operator that a user can start, named as in pd-ctl, to the request fields that
// its arguments fill. A field that ends in "..." takes the remaining arguments.
var addable = map[string][]string{
	"add-peer":        {"region_id", "store_id"},
	"remove-peer":     {"region_id", "store_id"},
	"transfer-leader": {"region_id", "to_store_id"},
	"transfer-peer":   {"region_id", "from_store_id", "to_store_id"},
	"transfer-region": {"region_id", "to_store_ids..."},
	"merge-region":    {"source_region_id", "target_region_id"},
	"split-region":    {"region_id"},
	"scatter-region":  {"region_id"},
}

func operatorAdd(con *command.Console, f *clusterFlags) *cobra.Command {
	w := operatorFlags{}
	c := &cobra.Command{
		Use:   "add NAME ID...",
		Short: "Start an operator on a region",
		Long: `Start an operator on a region. The names of the operators are those of pd-ctl:

  add-peer REGION STORE             add a replica; a surplus replica is then removed
  remove-peer REGION STORE          remove a replica; it is replaced if too few remain
  transfer-leader REGION STORE      transfer the leadership
  transfer-peer REGION FROM TO      move a replica to another store
  transfer-region REGION STORE...   move all replicas to these stores
  merge-region SOURCE TARGET        merge a region into its neighbour
  split-region REGION               split in the middle; flotilla region split takes keys
  scatter-region REGION             move replicas to stores that hold fewer`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return fmt.Errorf("give the name of an operator: %s", strings.Join(operatorNames(), ", "))
			}
			return checkAddable(args[0], len(args)-1)
		},
		RunE: func(_ *cobra.Command, args []string) error {
			id, err := command.ParseIDs(args[1:])
			if err != nil {
				return err
			}
			return operate(con, f, w, id[0], operatorRequest(args[0], id))
		},
	}
	w.add(c)
	w.addYes(c)
	return c
}

// operatorRequest returns the request for an operator. ids are in the order that addable gives.
func operatorRequest(name string, ids []uint64) admin.OperatorRequest {
	req := admin.OperatorRequest{Name: name}
	fields := map[string]*uint64{
		"region_id": &req.Region, "source_region_id": &req.Source, "target_region_id": &req.Target,
		"store_id": &req.Store, "from_store_id": &req.FromStore, "to_store_id": &req.ToStore,
	}
	for i, field := range addable[name] {
		if field == "to_store_ids..." {
			req.ToStores = ids[i:]
		} else {
			*fields[field] = ids[i]
		}
	}
	return req
}

func operatorNames() (names []string) {
	for name := range addable {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

func checkAddable(name string, ids int) error {
	fields, ok := addable[name]
	if !ok {
		return fmt.Errorf("unknown operator %q; choose one of %s", name, strings.Join(operatorNames(), ", "))
	}
	open := strings.HasSuffix(fields[len(fields)-1], "...")
	if ids < len(fields) || ids > len(fields) && !open {
		return fmt.Errorf("%s takes %s", name, strings.Join(fields, ", "))
	}
	return nil
}
