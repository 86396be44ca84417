package command

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// ParseIDs reads ids of regions or stores.
func ParseIDs(args []string) ([]uint64, error) {
	list := make([]uint64, len(args))
	for i, arg := range args {
		id, err := strconv.ParseUint(arg, 10, 64)
		if err != nil || id == 0 {
			return nil, Usage(fmt.Errorf("%q is not an id", arg))
		}
		list[i] = id
	}
	return list, nil
}

// ParseLabels reads the labels of a store, which are separated by commas or are several arguments.
func ParseLabels(args []string) (map[string]string, error) {
	labels := make(map[string]string)
	for _, arg := range SplitList(strings.Join(args, ",")) {
		key, value, found := strings.Cut(arg, "=")
		if !found {
			return nil, Usage(fmt.Errorf("%q is not KEY=VALUE", arg))
		}
		labels[key] = value
	}
	return labels, nil
}

// DescribeLabels returns labels in the form that ParseLabels reads, or "no labels".
func DescribeLabels(labels map[string]string) string {
	if len(labels) == 0 {
		return "no labels"
	}
	var texts []string
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		texts = append(texts, key+"="+labels[key])
	}
	return strings.Join(texts, ",")
}
