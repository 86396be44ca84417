package flotilla

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// go doc shows a link to a package that has moved as if it worked.
func TestThePageLeadsToPackages(t *testing.T) {
	page, err := os.ReadFile("doc.go")
	require.NoError(t, err)

	links := regexp.MustCompile(`\[github.com/flotillakv/flotilla/([^]]+)\]`).FindAllSubmatch(page, -1)
	require.NotEmpty(t, links)
	for _, link := range links {
		require.FileExists(t, string(link[1])+"/doc.go")
	}
}
