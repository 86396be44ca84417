package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	licenseName = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying)`)
	noticeName  = regexp.MustCompile(`(?i)^(notice|patents)`)
)

// writeLicenses writes the licenses and notices of all code that the platform's binary links.
func writeLicenses(p platform, target string) error {
	const format = "{{if and .Module (not .Module.Main)}}{{.Module.Path}}@{{.Module.Version}}\t{{.Module.Dir}}\t{{.Dir}}{{end}}"
	listed, err := p.runGo("list", "-deps", "-f", format, mainPackage)
	if err != nil {
		return err
	}
	sources := map[string]string{} // title to path
	for line := range strings.SplitSeq(listed, "\n") {
		fields := strings.Split(line, "\t")
		module, root, dir := fields[0], fields[1], fields[2]
		found, err := findLicenses(root, dir)
		if err != nil {
			return err
		}
		for _, source := range found {
			sources[module+filepath.ToSlash(strings.TrimPrefix(source, root))] = source
		}
		if strings.HasPrefix(module, "golang.org/x/sys@") { // it has Go's license, which distributions move out of GOROOT
			sources["The Go runtime and standard library"] = filepath.Join(root, "LICENSE")
		}
	}
	all := []byte("The flotilla binary contains the following software.\n")
	for _, title := range slices.Sorted(maps.Keys(sources)) {
		text, err := os.ReadFile(sources[title])
		if err != nil {
			return err
		}
		all = fmt.Appendf(all, "\n==== %s ====\n\n%s", title, text)
	}
	console, err := consoleLicenses()
	if err != nil {
		return err
	}
	return os.WriteFile(target, fmt.Appendf(all, "\n==== The console's libraries ====\n\n%s", console), 0o644)
}

// consoleLicenses returns the licenses that make console puts at the top of the script.
func consoleLicenses() ([]byte, error) {
	const name = "scheduler/internal/console/dist/app.js"
	script, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	m := regexp.MustCompile(`^/\*!.*\n\n((?s).*?)\*/`).FindSubmatch(script)
	if m == nil {
		return nil, fmt.Errorf("%s does not begin with the licenses of its libraries", name)
	}
	return m[1], nil
}

// findLicenses returns the licenses and notices in a package's directory and above it, up to the
// root of its module. A package without a license is an error.
func findLicenses(root, pkg string) (found []string, err error) {
	licensed := false
	for dir := pkg; len(dir) >= len(root); dir = filepath.Dir(dir) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			name := entry.Name()
			if !entry.IsDir() && filepath.Ext(name) != ".go" && (licenseName.MatchString(name) || noticeName.MatchString(name)) {
				found = append(found, filepath.Join(dir, name))
				licensed = licensed || licenseName.MatchString(name)
			}
		}
	}
	if !licensed {
		return nil, fmt.Errorf("%s has no license file; check whether it may be distributed", pkg)
	}
	return found, nil
}
