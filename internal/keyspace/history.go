package keyspace

import (
	"errors"
	"fmt"
	"time"
)

// These keys of a keyspace's Config shorten its history. They are no fields of Keyspace, because
// schedulers and backups of earlier releases keep the Config, and drop unknown fields.
const (
	ConfigLifeTime         = "flotilla.life-time"
	ConfigFollowCompaction = "flotilla.follow-compaction"
)

const (
	minLifeTime = time.Second

	// minEtcdLifeTime is well above the age of the snapshot from which a gateway serves the present.
	minEtcdLifeTime = time.Minute
)

// History says which old versions a keyspace gives up before the cluster does. The zero value
// gives up none.
type History struct {
	LifeTime         time.Duration // replaces a longer gc.life-time, unless it is 0
	FollowCompaction bool          // versions go once only compacted revisions of etcd's API need them
}

// ParseHistory returns the History in a keyspace's Config, or the zero value and an error.
func ParseHistory(config map[string]string) (History, error) {
	etcd, least := config[ConfigAPI] == APIEtcd, minLifeTime
	if etcd {
		least = minEtcdLifeTime
	}

	var h History
	if text, set := config[ConfigLifeTime]; set {
		life, err := time.ParseDuration(text)
		if err != nil || life < least {
			return History{}, fmt.Errorf("the life time of this keyspace must be a duration of at least %v, not %.40q", least, text)
		}
		h.LifeTime = life
	}

	switch text, set := config[ConfigFollowCompaction]; {
	case !set:
	case text != "true":
		return History{}, fmt.Errorf("%s must be true or absent, not %.40q", ConfigFollowCompaction, text)
	case !etcd:
		return History{}, errors.New("only an etcd keyspace has compactions to follow: set a life time instead")
	default:
		h.FollowCompaction = true
	}
	return h, nil
}

// History returns the keyspace's choice. An invalid one, which a scheduler of an earlier release
// may have accepted, shortens nothing.
func (k *Keyspace) History() History {
	h, _ := ParseHistory(k.Config)
	return h
}
