package keyspace

import (
	"regexp"

	"github.com/pkg/errors"
)

var validName = regexp.MustCompile(`^[-A-Za-z0-9_]{1,64}$`)

// CheckName returns an error unless a keyspace may have the name.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return errors.Errorf("keyspace name %.80q: use 1 to 64 ASCII letters, digits, hyphens and underscores", name)
	}
	return nil
}
