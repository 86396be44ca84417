package topology

import (
	"strings"

	"github.com/flotillakv/flotilla/proto/topologypb"
)

// lastKind is the largest kind.
const lastKind = topologypb.Kind_PLAN

// kindSet has a bit for each kind.
type kindSet uint32

const allKinds kindSet = 1<<lastKind - 1

func setOf(k topologypb.Kind) kindSet { return 1 << (k - 1) }

func (s kindSet) has(k topologypb.Kind) bool { return s&setOf(k) != 0 }

// kindsOf returns the set of some kinds, or of all if there are none.
func kindsOf(kinds []topologypb.Kind) (set kindSet, err error) {
	for _, k := range kinds {
		if k < 1 || k > lastKind {
			return 0, unknownKind(k.String())
		}
		set |= setOf(k)
	}
	if set == 0 {
		set = allKinds
	}
	return set, nil
}

// ParseKind returns the kind with a name of the HTTP API.
func ParseKind(name string) (topologypb.Kind, error) {
	for k := topologypb.Kind(1); k <= lastKind; k++ {
		if name == kindName(k) {
			return k, nil
		}
	}
	return 0, unknownKind(name)
}

func kindName(k topologypb.Kind) string { return strings.ToLower(k.String()) }
