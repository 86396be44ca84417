package command

import "fmt"

// AllowingEtcd returns a copy of the flags whose clients may enter an etcd keyspace.
// Connect otherwise rejects such a keyspace, so a new command cannot damage one by default.
func (f *Cluster) AllowingEtcd() *Cluster {
	allowed := *f
	allowed.allowEtcd = true
	return &allowed
}

// ErrOnlyForEtcd matches the error with which Connect rejects an etcd keyspace.
var ErrOnlyForEtcd = NotMet("this command cannot read or write its keys")

func onlyForEtcd(name string) error {
	err := fmt.Errorf("keyspace %s is for etcd's API, and %w", name, ErrOnlyForEtcd)
	return Advise(err, "etcdctl with the keyspace's endpoint on a gateway")
}

// NotForEtcd returns the error of a command that needs an etcd keyspace.
func NotForEtcd(name string) error {
	return NotMet(fmt.Sprintf("keyspace %s exists, and is not for etcd's API: name another", name))
}
