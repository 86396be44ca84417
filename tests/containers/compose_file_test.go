package containers

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/stretchr/testify/require"
)

// loadCompose validates a file as Docker Compose does.
func loadCompose(t *testing.T, text string, profiles ...string) (*types.Project, error) {
	return loader.LoadWithContext(t.Context(), types.ConfigDetails{
		WorkingDir:  filepath.Join(repository, "deploy"),
		ConfigFiles: []types.ConfigFile{{Filename: "compose.yaml", Content: []byte(text)}},
	}, loader.WithProfiles(profiles))
}

func TestComposeFile(t *testing.T) {
	text := readFile(t, repository, "deploy/compose.yaml")
	project, err := loadCompose(t, text, "*")
	require.NoError(t, err)
	for name, s := range project.Services {
		require.FileExists(t, filepath.Join(s.Build.Context, s.Build.Dockerfile))
		require.True(t, s.ReadOnly, name)
		require.Equal(t, []string{"ALL"}, s.CapDrop, name)
		for _, port := range s.Ports {
			require.Equal(t, "127.0.0.1", port.HostIP, name)
		}
	}
	_, err = loadCompose(t, strings.Replace(text, "read_only", "readonly", 1))
	require.ErrorContains(t, err, "readonly")
}
