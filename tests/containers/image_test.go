package containers

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/stretchr/testify/require"
)

const repository = "../.."

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(text)
}

// The pages whose commands the tests run, from the root of the repository.
const (
	composePage = "docs/run/containers.md"
	chartPage   = "docs/run/kubernetes.md"
	upgradePage = "docs/run/upgrade.md"
)

// blockOf returns the first block of a language below a heading of a page.
func blockOf(t *testing.T, page, heading, language string) string {
	t.Helper()
	return blockIn(t, readFile(t, repository, page), heading, language)
}

func blockIn(t *testing.T, text, heading, language string) string {
	t.Helper()
	block := regexp.MustCompile("(?s)\n#+ " + heading + "\n.*?```" + language + "\n(.*?)```")
	m := block.FindStringSubmatch(text)
	require.NotNil(t, m, heading)
	return m[1]
}

// image is the last stage of the container file.
type image struct {
	builder    string // the base of the first stage
	copies     []*instructions.CopyCommand
	user, dir  string
	entrypoint []string
	env        []string
}

func readImage(t *testing.T) image {
	parsed, err := parser.Parse(strings.NewReader(readFile(t, repository, "deploy/Containerfile")))
	require.NoError(t, err)
	require.Empty(t, parsed.Warnings)
	stages, _, err := instructions.Parse(parsed.AST, nil)
	require.NoError(t, err)
	require.Len(t, stages, 2)
	require.Equal(t, "scratch", stages[1].BaseName)
	im := image{builder: stages[0].BaseName}
	for _, c := range stages[1].Commands {
		switch c := c.(type) {
		case *instructions.CopyCommand:
			require.Equal(t, stages[0].Name, c.From)
			im.copies = append(im.copies, c)
		case *instructions.EnvCommand:
			for _, v := range c.Env {
				im.env = append(im.env, v.Key+"="+v.Value)
			}
		case *instructions.UserCommand:
			im.user = c.User
		case *instructions.WorkdirCommand:
			im.dir = c.Path
		case *instructions.EntrypointCommand:
			require.False(t, c.PrependShell, "the image has no shell")
			im.entrypoint = c.CmdLine
		default:
			t.Fatalf("the test does not know the instruction %s", c.Name())
		}
	}
	return im
}

func TestContainerFile(t *testing.T) {
	im := readImage(t)
	release := regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindStringSubmatch(readFile(t, repository, "go.mod"))[1]
	require.Equal(t, "docker.io/library/golang:"+release, im.builder)
	require.Regexp(t, `^[1-9]\d*:[1-9]\d*$`, im.user)
	var files []string
	for _, c := range im.copies {
		files = append(files, c.DestPath)
	}
	require.Subset(t, files, []string{im.entrypoint[0], im.dir, "/etc/ssl/certs/ca-certificates.crt"})
}
