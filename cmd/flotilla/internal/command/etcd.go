package command

import "fmt"

// AllowingEtcd returns a copy of the flags whose clients may enter a keyspace of etcd's API.
// Connect otherwise rejects such a keyspace, so a new command cannot damage one by default.
func (f *Cluster) AllowingEtcd() *Cluster {
	allowed := *f
	allowed.allowEtcd = true
	return &allowed
}

// ErrOnlyForEtcd matches the error with which Connect rejects a keyspace of etcd's API.
var ErrOnlyForEtcd = NotMet("this command cannot read or write its keys")

func onlyForEtcd(name string) error {
	err := fmt.Errorf("keyspace %s is for etcd's API, and %w", name, ErrOnlyForEtcd)
	return Advise(err, "etcdctl with the keyspace's endpoint on a gateway")
}

// NotForEtcd returns the error of a command that needs a keyspace of etcd's API.
func NotForEtcd(name string) error {
	return NotMet(fmt.Sprintf("keyspace %s exists, and is not for etcd's API: name another", name))
}
