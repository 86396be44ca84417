// Package clientdir reads and writes a client folder, which has all that a client needs to connect:
//
//	client.toml                  the cluster's addresses, and the client's keyspace
//	other-site.toml              only for an application of a pair of sites: the other cluster's addresses
//	ca.pem, cert.pem, key.pem    its certificate
//
// The folder contains no paths, so it works wherever it is copied.
package clientdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/pelletier/go-toml/v2"

	"github.com/flotillakv/flotilla/internal/atomicfile"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/textfile"
	"github.com/flotillakv/flotilla/security"
)

// Variable is the environment variable that names a client folder.
const Variable = "FLOTILLA_CLIENT_DIR"

const (
	settingsFile = "client.toml"

	// OtherSiteFile is a file of its own, because clients reject a client.toml with keys that they do not know.
	OtherSiteFile = "other-site.toml"
)

// Settings is the content of client.toml.
type Settings struct {
	Schedulers []string `toml:"schedulers" comment:"One running scheduler is enough to find the cluster."`
	Gateways   []string `toml:"gateways" comment:"Programs that use a gateway can call any of these."`
	Keyspace   string   `toml:"keyspace,omitempty"`
}

// Site is the content of other-site.toml.
type Site struct {
	Schedulers []string `toml:"schedulers" comment:"Clients move to this cluster while it serves in place of that in client.toml."`
	Gateways   []string `toml:"gateways"`
}

// Read returns the settings in a folder.
func Read(dir string) (Settings, error) {
	if dir == "" {
		return Settings{}, invalid("no client folder is given: name one, or set %s", Variable)
	}

	var s Settings
	path := filepath.Join(dir, settingsFile)
	switch err := textfile.ReadTOML(path, &s); {
	case errors.Is(err, fs.ErrNotExist):
		return s, invalid("%s does not exist: name the folder admin of flotilla init, or a folder of flotilla app add", path)
	case err != nil:
		return s, invalid("%v", err)
	case len(s.Schedulers) == 0:
		return s, invalid(`%s names no scheduler: add a line such as schedulers = ["10.0.0.1:2379"]`, path)
	}
	return s, nil
}

// ReadOtherSite returns the other site of a folder's pair, or nil if the folder names none.
func ReadOtherSite(dir string) (*Site, error) {
	s, path := new(Site), filepath.Join(dir, OtherSiteFile)
	switch err := textfile.ReadTOML(path, s); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, invalid("%v", err)
	case len(s.Schedulers) == 0:
		return nil, invalid(`%s names no scheduler: add a line such as schedulers = ["10.0.0.6:2379"]`, path)
	}
	return s, nil
}

// Write saves the settings in a folder.
func Write(dir string, s Settings) error { return write(filepath.Join(dir, settingsFile), s) }

// WriteOtherSite saves the other site of a pair in a folder. If s is nil, the folder names none afterwards.
func WriteOtherSite(dir string, s *Site) error {
	path := filepath.Join(dir, OtherSiteFile)
	if s == nil {
		return os.RemoveAll(path)
	}
	return write(path, s)
}

func write(path string, content any) error {
	text, err := toml.Marshal(content)
	if err != nil {
		return err
	}
	return atomicfile.Write(path, text, 0o644)
}

// Remove deletes a folder. If that has further files, it leaves them there and returns an error.
func Remove(dir string) error {
	files := TLS(dir)
	for _, path := range []string{files.KeyPath, files.CAPath, files.CertPath, filepath.Join(dir, settingsFile), filepath.Join(dir, OtherSiteFile), dir} {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// TLS returns the paths of the certificate in a folder.
func TLS(dir string) security.TLS {
	return security.TLS{
		CAPath:   filepath.Join(dir, "ca.pem"),
		CertPath: filepath.Join(dir, "cert.pem"),
		KeyPath:  filepath.Join(dir, "key.pem"),
	}
}

func invalid(format string, args ...any) error {
	return errcode.New(errcode.InvalidConfig, fmt.Sprintf(format, args...))
}
