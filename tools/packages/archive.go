package main

import (
	"archive/tar"
	"archive/zip"
	"errors"
	"fmt"
	"io"
	"os"
	"path"

	"github.com/klauspost/compress/gzip"
)

// writeArchive writes the platform's archive, which holds one directory of the same name.
func (b builder) writeArchive(p platform, files []file) error {
	name := fmt.Sprintf("flotilla_%s_%s_%s", b.version, p.os, p.arch)
	if p.os == "windows" {
		return create(name+".zip", func(w io.Writer) error { return b.writeZip(w, name, files) })
	}
	return create(name+".tar.gz", func(w io.Writer) error { return b.writeTar(w, name, files) })
}

func (b builder) writeTar(w io.Writer, dir string, files []file) error {
	compressed := gzip.NewWriter(w)
	compressed.ModTime = b.time
	archive := tar.NewWriter(compressed)
	err := copyFiles(files, func(f file, size int64) (io.Writer, error) {
		return archive, archive.WriteHeader(&tar.Header{Name: path.Join(dir, f.archived), Size: size, Mode: int64(f.mode()), ModTime: b.time})
	})
	return errors.Join(err, archive.Close(), compressed.Close())
}

func (b builder) writeZip(w io.Writer, dir string, files []file) error {
	archive := zip.NewWriter(w)
	err := copyFiles(files, func(f file, _ int64) (io.Writer, error) {
		header := &zip.FileHeader{Name: path.Join(dir, f.archived), Method: zip.Deflate, Modified: b.time}
		header.SetMode(f.mode())
		return archive.CreateHeader(header)
	})
	return errors.Join(err, archive.Close())
}

// copyFiles copies each file to the writer that begin returns for it.
func copyFiles(files []file, begin func(f file, size int64) (io.Writer, error)) error {
	for _, f := range files {
		data, err := os.ReadFile(f.source)
		if err != nil {
			return err
		}
		w, err := begin(f, int64(len(data)))
		if err != nil {
			return err
		}
		if _, err := w.Write(data); err != nil {
			return err
		}
	}
	return nil
}
