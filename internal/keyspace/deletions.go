package keyspace

import (
	"errors"
	"fmt"
)

// ConfigDivideDeletions is the key of a keyspace's Config that lets a deletion of etcd's API take
// several revisions, if it is too large for one.
const ConfigDivideDeletions = "flotilla.divide-deletions"

// CheckDeletions returns an error if a keyspace's Config has an invalid ConfigDivideDeletions.
func CheckDeletions(config map[string]string) error {
	switch text, set := config[ConfigDivideDeletions]; {
	case !set:
	case text != "true":
		return fmt.Errorf("%s must be true or absent, not %.40q", ConfigDivideDeletions, text)
	case config[ConfigAPI] != APIEtcd:
		return errors.New("only an etcd keyspace has revisions among which a deletion can be divided")
	}
	return nil
}

// DividesDeletions reports whether the keyspace has set ConfigDivideDeletions.
func (k *Keyspace) DividesDeletions() bool {
	return k.Etcd() && k.Config[ConfigDivideDeletions] == "true"
}
