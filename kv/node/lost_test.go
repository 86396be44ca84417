package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/kv/internal/textsum"
)

func TestTheFileOfLostServersKeepsItsFormat(t *testing.T) {
	notice := survivor.Notice{Cluster: 7, Generation: 5, Members: []string{"b"}, Stores: []uint64{2}}
	text := textsum.Append([]byte(`{"cluster":"7","generation":5,"members":["b"],"stores":[2]}` + "\n"))
	require.Equal(t, text, encodeLost(notice))

	decoded, err := decodeLost(text)
	require.NoError(t, err)
	require.Equal(t, notice, decoded)

	text[12]++ // another cluster
	_, err = decodeLost(text)
	require.Error(t, err)
}
