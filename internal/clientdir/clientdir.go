// Package clientdir reads and writes a client folder, which has all that a client needs to connect:
//
//	client.toml                  the cluster's addresses, and the client's keyspace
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

const settingsFile = "client.toml"

// Settings is the content of client.toml.
type Settings struct {
	Schedulers []string `toml:"schedulers" comment:"One running scheduler is enough to find the cluster."`
	Gateways   []string `toml:"gateways" comment:"Programs that use a gateway can call any of these."`
	Keyspace   string   `toml:"keyspace,omitempty"`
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

// Write saves the settings in a folder.
func Write(dir string, s Settings) error {
	text, err := toml.Marshal(s)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, settingsFile), text, 0o644)
}

// Remove deletes a folder. If that has further files, it leaves them there and returns an error.
func Remove(dir string) error {
	files := TLS(dir)
	for _, path := range []string{files.KeyPath, files.CAPath, files.CertPath, filepath.Join(dir, settingsFile), dir} {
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
