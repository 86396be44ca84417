package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// readProfile returns the settings of the profile in AWS's two shared files. The credentials file
// takes precedence. Errors never quote a line, which may hold a secret.
func readProfile() (map[string]string, error) {
	name := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	settings, found := make(map[string]string), false
	for _, file := range []struct{ variable, base string }{
		{"AWS_CONFIG_FILE", "config"}, {"AWS_SHARED_CREDENTIALS_FILE", "credentials"},
	} {
		text, err := readShared(file.variable, file.base)
		if err != nil {
			return nil, badSetting{problem{err.Error(), "correct " + file.variable + ", or the file's permissions"}}
		}
		found = addSection(settings, text, name) || found
	}
	if !found && name != "default" {
		return nil, badSetting{problem{fmt.Sprintf("the profile %q is in neither of AWS's shared files", name),
			"correct AWS_PROFILE, or set AWS_SHARED_CREDENTIALS_FILE if the file is not ~/.aws/credentials"}}
	}
	return settings, nil
}

// readShared returns the text of a shared file, which may be missing. A service may also have no
// access to its home directory.
func readShared(variable, base string) (string, error) {
	path := os.Getenv(variable)
	given := path != ""
	if !given {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", nil
		}
		path = filepath.Join(home, ".aws", base)
	}
	text, err := os.ReadFile(path)
	if err != nil && given && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	return strings.TrimPrefix(string(text), "\ufeff"), nil
}

// addSection adds the settings under [name] or [profile name], and reports whether there is such a
// section. It skips nested settings, which are indented below a key without a value.
func addSection(settings map[string]string, text, name string) (found bool) {
	inside, parentIndent := false, -1
	for raw := range strings.Lines(text) {
		line, indent := withoutComment(raw), len(raw)-len(strings.TrimLeft(raw, " \t"))
		if line == "" || parentIndent >= 0 && indent > parentIndent {
			continue
		}
		parentIndent = -1
		if title, ok := strings.CutPrefix(line, "["); ok {
			title, _, _ = strings.Cut(title, "]")
			title = strings.TrimPrefix(strings.TrimSpace(title), "profile ")
			inside = strings.Trim(title, ` "'`) == name
			found = found || inside
			continue
		}
		key, value, _ := strings.Cut(line, "=")
		if value = strings.TrimSpace(value); value == "" {
			parentIndent = indent
		} else if inside {
			settings[strings.ToLower(strings.TrimSpace(key))] = value
		}
	}
	return found
}

// withoutComment trims a line. A comment begins with # or ; at the start, or after white space.
func withoutComment(line string) string {
	for i, c := range line {
		if (c == '#' || c == ';') && (i == 0 || line[i-1] == ' ' || line[i-1] == '\t') {
			return strings.TrimSpace(line[:i])
		}
	}
	return strings.TrimSpace(line)
}
