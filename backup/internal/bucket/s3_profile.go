package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	"gopkg.in/ini.v1"
)

// readProfile returns the settings of the profile in AWS's two shared files. The library reads the
// keys in them, but ignores the region, the endpoint and role_arn.
//
// The library also fails if either file is unreadable. So if readProfile has skipped such a file,
// onlyFile names the other one.
func readProfile() (settings map[string]string, onlyFile string, _ error) {
	name := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	home, _ := os.UserHomeDir()
	settings = make(map[string]string)
	var found, skipped bool
	var loaded string
	for _, f := range []struct{ variable, base string }{{"AWS_CONFIG_FILE", "config"}, {"AWS_SHARED_CREDENTIALS_FILE", "credentials"}} {
		given := os.Getenv(f.variable)
		path := cmp.Or(given, filepath.Join(home, ".aws", f.base))
		file, err := ini.LoadSources(ini.LoadOptions{AllowNestedValues: true, SkipUnrecognizableLines: true}, path)
		switch {
		case given+home == "", errors.Is(err, fs.ErrNotExist):
			continue
		case given == "" && errors.As(err, new(*fs.PathError)): // a service may have no access to its home directory
			skipped = true
			continue
		case err != nil: // the error may quote a line with a secret
			return nil, "", badSetting{problem{path + " is unreadable or malformed", "correct the file, its permissions, or " + f.variable}}
		}

		loaded = path
		for _, title := range []string{name, "profile " + name} {
			if section, err := file.GetSection(title); err == nil {
				maps.Copy(settings, section.KeysHash())
				found = true
			}
		}
	}
	if !found && name != "default" {
		return nil, "", badSetting{problem{fmt.Sprintf("the profile %q is in neither of AWS's shared files", name),
			"correct AWS_PROFILE, or set AWS_SHARED_CREDENTIALS_FILE if the file is not ~/.aws/credentials"}}
	}
	if skipped {
		onlyFile = loaded
	}
	return settings, onlyFile, nil
}
