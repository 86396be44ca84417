// Command smallranges is the binary flotilla, except that its gateways treat a few keys as a large range.
// They keep the counts of ranges, read lists in parts, and omit the values of all deleted keys. The checks
// of etcd's API write too few keys to reach that code otherwise. They use this binary with RANGES=small.
package main

import (
	"github.com/flotillakv/flotilla/cmd/flotilla/cli"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
)

func main() {
	etcdstore.UsualThresholds = etcdstore.Thresholds{
		ShortCount: 1, CountStep: 2, RecentBytes: 1 << 10, ListAfterBytes: 300, ListBytes: 600, KeptDeletionBytes: 0,
	}
	cli.Main(cli.Options{})
}
