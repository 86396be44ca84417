package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheManualsChartsMatchTheResults(t *testing.T) {
	for name := range plots {
		want, err := drawPlot("results", name)
		require.NoError(t, err)
		got, err := os.ReadFile(filepath.Join("../../docs/images", name+".svg"))
		require.NoError(t, err)

		assert.True(t, string(want) == string(got), "%s.svg differs from results/%[1]s.csv: run make plots", name)
	}
}
