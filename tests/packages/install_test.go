//go:build linux

package packages

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/process"
)

const (
	storeConfig = "/etc/flotilla/store.toml"
	edited      = "# edited\n"
	dataFile    = "/var/lib/flotilla/store/data"
)

// use edits the configuration, and writes a file where a store keeps its data.
func use(t *testing.T, root string) {
	write(t, root+storeConfig, read(t, root+storeConfig)+edited)
	asFlotilla(t, root, "/bin/sh", "-c", "install -d /var/lib/flotilla/store && printf rows >"+dataFile)
}

// units returns the names of the files in deploy/systemd.
func units(t *testing.T) []string { return strings.Fields(run(t, "ls", repository+"/deploy/systemd")) }

func requireUpgraded(t *testing.T, root string) {
	requireManual(t, root+"/usr/share/doc/flotilla")
	require.Contains(t, read(t, root+storeConfig), edited)
	require.Equal(t, "rows", read(t, root+dataFile))
	require.Regexp(t, `^(daemon-reload\n)+$`, read(t, root+"/systemctl.log"), "no service may be started or stopped")
	require.Contains(t, read(t, root+"/etc/needrestart/conf.d/flotilla.conf"), "override_rc")
}

func requireRemoved(t *testing.T, root string) {
	require.NoFileExists(t, root+"/usr/bin/flotilla")
	require.NoDirExists(t, root+"/usr/share/doc/flotilla")
	require.Equal(t, "rows", read(t, root+dataFile))
	require.Contains(t, read(t, root+"/etc/passwd"), "flotilla:")
	for _, unit := range units(t) {
		for _, verb := range []string{"stop ", "disable "} {
			require.Contains(t, read(t, root+"/systemctl.log"), verb+strings.TrimSuffix(unit, ".service")+"\n")
		}
	}
}

// olderDeb returns a copy of the package with the lowest version, another binary and other
// configuration files.
func olderDeb(t *testing.T, deb string) string {
	dir := t.TempDir() + "/older"
	run(t, "dpkg-deb", "--raw-extract", deb, dir)
	control := dir + "/DEBIAN/control"
	write(t, control, regexp.MustCompile(`(?m)^Version: .*`).ReplaceAllString(read(t, control), "Version: 0"))
	write(t, dir+"/usr/bin/flotilla", "older")
	write(t, dir+"/etc/flotilla/scheduler.toml", "# older\n")
	write(t, dir+storeConfig, read(t, dir+storeConfig)+"# older\n")
	run(t, "dpkg-deb", "-Znone", "--build", dir)
	return dir + ".deb"
}

func TestPackageForDebian(t *testing.T) {
	needPackages(t)
	deb, root := hostPackage(t, "deb"), newRoot(t)
	write(t, root+"/var/lib/dpkg/status",
		"Package: passwd\nStatus: install ok installed\nVersion: 1\nArchitecture: all\nMaintainer: none\nDescription: useradd\n")
	write(t, root+"/var/lib/dpkg/info/passwd.list", "")
	dpkg := func(args ...string) {
		run(t, "dpkg", append([]string{"--root", root, "--log", root + "/dpkg.log", "--path-include=*", "--force-unsafe-io"}, args...)...)
	}

	dpkg("--install", olderDeb(t, deb))
	use(t, root)
	dpkg("--force-confdef", "--install", deb) // the default answer to the question about the edited file
	requireUpgraded(t, root)
	require.NotContains(t, read(t, root+"/etc/flotilla/scheduler.toml"), "# older")
	for _, name := range []string{"doc/flotilla/copyright", "man/man1/flotilla.1.gz", "zsh/vendor-completions/_flotilla"} {
		require.FileExists(t, root+"/usr/share/"+name)
	}

	offset, err := process.FreeOffset(3)
	require.NoError(t, err)
	require.Contains(t, asFlotilla(t, root, "/usr/bin/flotilla", "demo", "--once", "--port-offset", strconv.Itoa(offset)), "committed")

	dpkg("--remove", "flotilla")
	requireRemoved(t, root)
	require.Contains(t, read(t, root+storeConfig), edited)

	write(t, root+"/etc/flotilla/store/key.pem", "key")
	dpkg("--purge", "flotilla")
	requireRemoved(t, root)
	require.NoFileExists(t, root+storeConfig)
	require.FileExists(t, root+"/etc/flotilla/store/key.pem")
}

func TestPackageForRPM(t *testing.T) {
	needPackages(t)
	file, root := hostPackage(t, "rpm"), newRoot(t)
	rpm := func(args ...string) string {
		return run(t, "rpm", append([]string{"--root", root, "--dbpath", "/var/lib/rpm"}, args...)...)
	}
	require.Contains(t, rpm("--checksig", file), "digests OK")
	listed := rpm("--query", "--package", "--queryformat", `[%{FILENAMES} %{FILEMODES:perms} %{FILEUSERNAME} %{FILEFLAGS:fflags}\n]`, file)
	require.Contains(t, listed, "/usr/bin/flotilla -rwxr-xr-x root")
	require.Contains(t, listed, storeConfig+" -rw-r--r-- root cn") // configuration, not replaced
	require.NotContains(t, listed, "/var/")

	rpm("--install", "--nodeps", file)
	rpm("--verify", "--nodeps", "flotilla")
	for _, role := range roles {
		asFlotilla(t, root, "/usr/bin/flotilla", role, "--config", "/etc/flotilla/"+role+".toml", "--check-config")
	}
	use(t, root)
	rpm("--reinstall", "--nodeps", file) // runs the scripts as an upgrade does
	requireUpgraded(t, root)

	rpm("--erase", "flotilla")
	requireRemoved(t, root)
	require.Contains(t, read(t, root+storeConfig+".rpmsave"), edited)
}

func TestPackagedUnits(t *testing.T) {
	needPackages(t)
	root := t.TempDir()
	run(t, "dpkg-deb", "--extract", hostPackage(t, "deb"), root)
	write(t, root+"/usr/lib/systemd/system/sysinit.target", "[Unit]\n")
	run(t, "cp", "--parents", "--dereference", "/bin/chown", "/bin/sh", root)
	for _, name := range units(t) {
		unit := root + "/usr/lib/systemd/system/" + name
		require.Empty(t, run(t, "systemd-analyze", "verify", "--man=no", "--root", root, unit))
		if strings.HasSuffix(name, ".timer") || name == "flotilla-restart.service" { // these have no sandbox
			continue
		}

		report := run(t, "systemd-analyze", "security", "--offline=yes", "--threshold=25", "--root", root, unit) // in tenths
		t.Log(regexp.MustCompile(`Overall.*\d`).FindString(report))
		for _, m := range regexp.MustCompile(`man:(\S+)\(1\)`).FindAllStringSubmatch(read(t, unit), -1) {
			require.FileExists(t, root+"/usr/share/man/man1/"+m[1]+".1.gz")
		}
	}
}
