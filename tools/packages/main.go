package main

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/sync/errgroup"
)

const outputDir = "bin/packages"

func main() {
	source := flag.String("source", ".", "root of the repository")
	tag := flag.String("tag", "", "build the release with this tag, such as v1.2.3: check its number, and pack the chart too")
	flag.Parse()
	if err := run(*source, *tag, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "packages:", err)
		os.Exit(1)
	}
}

func run(source, tag string, names []string) error {
	platforms, err := parsePlatforms(names)
	if err != nil {
		return err
	}
	if err := os.Chdir(source); err != nil {
		return err
	}
	b := builder{}
	if b.release, err = describeCheckout(); err != nil {
		return err
	}
	if tag != "" {
		if err := checkTag(tag, b.version); err != nil {
			return err
		}
	}
	if b.work, err = os.MkdirTemp("", "flotilla-packages-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.work)

	host, err := b.compile(platform{runtime.GOOS, runtime.GOARCH})
	if err != nil {
		return err
	}
	if err := errors.Join(b.generateManPages(host), b.generateCompletion(host)); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(outputDir), os.MkdirAll(outputDir, 0o755)); err != nil {
		return err
	}
	if tag != "" {
		if err := packChart(); err != nil {
			return err
		}
	}
	for _, p := range platforms {
		fmt.Fprintf(os.Stderr, "building %s for %s/%s\n", b.version, p.os, p.arch)
		if err := b.pack(p); err != nil {
			return fmt.Errorf("%s/%s: %w", p.os, p.arch, err)
		}
	}
	return writeChecksums()
}

// builder builds the packages of one release. It runs at the root of the repository.
type builder struct {
	release
	work string // directory for binaries and generated files
}

// pack writes all packages of one platform.
func (b builder) pack(p platform) error {
	files, err := b.contents(p)
	if err != nil {
		return err
	}
	var g errgroup.Group
	g.Go(func() error { return b.writeArchive(p, files) })
	if p.os == "linux" {
		g.Go(func() error { return b.writePackage("deb", p, files) })
		g.Go(func() error { return b.writePackage("rpm", p, files) })
	}
	return g.Wait()
}

// create writes one file of the result.
func create(name string, write func(io.Writer) error) error {
	f, err := os.Create(filepath.Join(outputDir, name))
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

func writeChecksums() error {
	entries, err := os.ReadDir(outputDir)
	if err != nil {
		return err
	}
	var sums strings.Builder
	for _, entry := range entries {
		data, err := os.ReadFile(filepath.Join(outputDir, entry.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(data), entry.Name())
	}
	return os.WriteFile(filepath.Join(outputDir, "SHA256SUMS"), []byte(sums.String()), 0o644)
}
