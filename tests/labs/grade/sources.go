package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"

	"github.com/flotillakv/flotilla/tests/labs/judge"
)

var labName = regexp.MustCompile(`^lab\d+$`)

// sources are the solutions that are graded.
type sources struct {
	dir, scratch string
	files        map[string][]string // by lab: its Go files, without tests
	overlay      string              // for go build: puts a submission's files in place of those in dir
}

func (o *options) findSources(scratch string) (s *sources, err error) {
	s = &sources{scratch: scratch}
	if s.dir, err = filepath.Abs(o.dir); err != nil {
		return nil, err
	}
	if s.files, err = labFiles(s.dir); err != nil || o.submission == "" {
		return s, err
	}
	delete(s.files, o.keep)
	replace := map[string]string{}
	for _, files := range s.files {
		for _, file := range files {
			replace[file] = "" // deleted
		}
	}
	submission, err := filepath.Abs(o.submission)
	if err != nil {
		return nil, err
	}
	if s.files, err = labFiles(submission); err != nil {
		return nil, err
	}
	for lab, files := range s.files {
		for _, file := range files {
			below := file[len(filepath.Join(submission, lab)):]
			replace[filepath.Join(s.dir, lab, below)] = file
		}
	}
	data, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return nil, err
	}
	s.overlay = filepath.Join(scratch, "overlay.json")
	return s, os.WriteFile(s.overlay, data, 0o600)
}

// labFiles returns the Go files of each lab in dir, without tests and without the files that Go ignores.
func labFiles(dir string) (map[string][]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	files := map[string][]string{}
	for _, e := range entries {
		lab := strings.ToLower(e.Name())
		root := filepath.Join(dir, e.Name())
		if info, err := os.Stat(root); !labName.MatchString(lab) || err != nil || !info.IsDir() {
			continue
		}
		files[lab] = nil
		err := fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || strings.ContainsAny(d.Name()[:1], "._") {
				return err
			}
			if info, err := os.Stat(filepath.Join(root, name)); err == nil && info.Mode().IsRegular() { // also through a link
				files[lab] = append(files[lab], filepath.Join(root, name))
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("%s has no directory such as lab0 or lab1: name the directory that holds them", dir)
	}
	return files, nil
}

// build returns the test binary of a lab.
func (s *sources) build(ctx context.Context, lab string) (binary string, err error) {
	if len(s.files[lab]) == 0 {
		return "", fmt.Errorf("there is no Go file in %s/", lab)
	}
	if _, err := os.Stat(filepath.Join(s.dir, lab, lab+"_test.go")); err != nil {
		return "", fmt.Errorf("%s/%[1]s_test.go is missing: copy it from a new starter", lab)
	}
	for _, file := range s.files[lab] {
		if text, err := os.ReadFile(file); err == nil && bytes.IndexByte(text, 0) >= 0 {
			return "", fmt.Errorf("%s has zero bytes, as a file in UTF-16 has: save it as UTF-8", file)
		}
	}
	binary = filepath.Join(s.scratch, lab+".test.exe") // Windows needs the extension, and the others do not mind
	args := []string{"test", "-c", "-vet=off", "-ldflags=-s -w", "-o", binary}
	if s.overlay != "" {
		args = append(args, "-overlay", s.overlay)
	}
	out, err := s.goCommand(ctx, append(args, "./"+lab)...)
	if err == nil {
		return binary, nil
	}
	if out, err := s.goCommand(ctx, "build", suitesPackage); err != nil {
		return "", fmt.Errorf("%w: %w\n%s", errMachine, err, out)
	}
	return "", fmt.Errorf("%s does not build:\n%s", lab, out)
}

// errMachine reports a failed build that is no fault of the solution.
var errMachine = errors.New("the suites do not build either, so nothing is graded; check Go and its modules on this machine")

// suitesPackage is the import path of the suites, in the product or in a student's module.
var suitesPackage = path.Join(reflect.TypeFor[judge.Outline]().PkgPath(), "../suites")

func (s *sources) goCommand(ctx context.Context, args ...string) ([]byte, error) {
	c := exec.CommandContext(ctx, cmp.Or(os.Getenv("GO"), "go"), args...)
	c.Dir = s.dir
	out, err := c.CombinedOutput()
	return bytes.TrimSpace(out), err
}
