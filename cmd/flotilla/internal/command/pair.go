package command

import (
	"cmp"
	"context"

	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// OnEitherSite returns a copy of the flags whose clients use the site that serves, if the client folder
// is that of a pair. It is only for commands that act as an application. All others stay at the
// folder's own site, so a new command cannot change the wrong cluster by default.
func (f *Cluster) OnEitherSite() *Cluster {
	either := *f
	either.eitherSite = true
	return &either
}

// otherSite returns the schedulers of the other site, or nil unless the command has a pair's addresses.
func (f *Cluster) otherSite() ([]string, error) {
	if !f.folderSite {
		return nil, nil
	}
	other, err := clientdir.ReadOtherSite(f.ClientDir)
	if other == nil {
		return nil, err
	}
	return other.Schedulers, nil
}

// connectPair is like connectCluster. The client of the scheduler stays at the site that serves now.
func (f *Cluster) connectPair(ctx context.Context, endpoints []string, o client.Options) (*scheduler.Client, *client.Client, error) {
	dialling, dialled := context.WithTimeout(ctx, cmp.Or(f.connect, f.Timeout))
	defer dialled()
	c, err := client.Dial(dialling, endpoints, &f.tls, o)
	if err != nil {
		return nil, nil, err
	}

	s, err := scheduler.Open(c.Internal().SiteSchedulers(), scheduler.Options{TLS: &f.tls, FailFast: true})
	if err != nil {
		c.Close()
		return nil, nil, err
	}
	return s, c, nil
}
