//go:build linux

package packages

import (
	"debug/buildinfo"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPackagesAreReproducible(t *testing.T) {
	needPackages(t)
	const script = `umask 077
		git clone --quiet --shared --no-checkout "$1" "$2"
		git -C "$2" checkout --quiet "$(git -C "$1" rev-parse HEAD)"
		git -C "$1" diff --binary HEAD | git -C "$2" apply --index --allow-empty
		touch "$2/untracked"
		TZ=Asia/Kathmandu GOMAXPROCS=3 GOARM64=v8.1 FLOTILLA_SCHEDULER=127.0.0.1:1 make -C "$2" packages PLATFORMS="$3"`
	clone := t.TempDir() + "/another [place]"
	run(t, "sh", "-ec", script, "sh", repository, clone, *platforms)

	sums := read(t, built+"/SHA256SUMS")
	require.Equal(t, sums, read(t, clone+"/bin/packages/SHA256SUMS"))
	run(t, "env", "-C", built, "sha256sum", "--check", "--strict", "SHA256SUMS")
	files, err := os.ReadDir(built)
	require.NoError(t, err)
	require.Len(t, files, strings.Count(sums, "\n")+1)
}

func TestPackagedArchive(t *testing.T) {
	needPackages(t)
	archive, dir := hostPackage(t, "tar.gz"), t.TempDir()
	run(t, "tar", "-xzf", archive, "--strip-components=1", "-C", dir)

	version := run(t, dir+"/flotilla", "version")
	require.Contains(t, archive, "flotilla_"+strings.Fields(version)[1]+"_")
	require.NotContains(t, version, "flotilla 0.0.0", "the version has the number of a release")
	require.Contains(t, version, run(t, "git", "rev-parse", "HEAD"))
	require.Contains(t, run(t, "gzip", "-dc", dir+"/man/man1/flotilla-kv-put.1.gz"), `\-\-scheduler`)
	require.Contains(t, run(t, "bash", "-c", `. "$0" && complete -p flotilla`, dir+"/completion/flotilla.bash"), "-F")
	require.Equal(t, read(t, repository+"/LICENSE"), read(t, dir+"/LICENSE"))
	requireManual(t, dir)

	info, err := buildinfo.ReadFile(dir + "/flotilla")
	require.NoError(t, err)
	require.NotEmpty(t, info.Deps)
	linked := []string{"The Go runtime", "preact", "uplot"}
	for _, module := range info.Deps {
		linked = append(linked, module.Path+"@"+module.Version)
	}
	licenses := read(t, dir+"/THIRD_PARTY_LICENSES")
	for _, name := range linked {
		require.True(t, strings.Contains(licenses, name), "the license of %s is missing", name)
	}
}
