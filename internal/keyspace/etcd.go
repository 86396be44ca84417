package keyspace

// A keyspace that holds the data of etcd's API has this key and value in its Config. Stores,
// commands and gateways use them to keep other writes out of the keyspace.
const (
	ConfigAPI = "api"
	APIEtcd   = "etcd"
)

// Etcd reports whether k is meant for etcd's API.
func (k *Keyspace) Etcd() bool { return k.Config[ConfigAPI] == APIEtcd }
