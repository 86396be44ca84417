package admin

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestRegionsAreListedBeyondOnePage(t *testing.T) {
	regions := make([]*admin.Region, 2*admin.MaxRegions)
	for i := range regions {
		regions[i] = &admin.Region{ID: uint64(i), EndKey: fmt.Sprintf("%04X", i+1)}
	}
	regions[len(regions)-1].EndKey = ""
	fetch := func(_ context.Context, from []byte, limit int) (*admin.Regions, json.RawMessage, error) {
		rest := regions[binary.BigEndian.Uint16(from):]
		return &admin.Regions{Count: len(regions), Regions: rest[:min(len(rest), limit, admin.MaxRegions)]}, nil, nil
	}

	for limit, want := range map[int]int{0: len(regions), 7: 7, 1500: 1500, 5000: len(regions)} {
		list, err := listRegions(t.Context(), fetch, []byte{0, 0}, limit)
		require.NoError(t, err)
		require.Equal(t, regions[:want], list.Regions, limit)
	}
}
