package etcdapi

import (
	"context"
	"errors"
	"io"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
)

var errNoRoles = errors.New("the gateway does not know the cluster's roles")

func (s *Server) newLinks() *etcdstore.Links {
	return etcdstore.NewLinks(etcdstore.LinkOptions{ClusterID: s.o.Scheduler.ClusterID, Dial: s.dialStore, Local: s.o.Sequencers})
}

// dialStore opens the link to a store's sequencers.
func (s *Server) dialStore(ctx context.Context, addr string) (io.ReadWriteCloser, error) {
	roles := s.published.Load().Roles // no Store is open before the first catalog
	if roles == nil && s.o.TLS.Enabled() {
		return nil, errNoRoles
	}

	plaintext := []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials()), caller.Forward(s.forwardedUser(roles))}
	return sequencerpb.Dial(ctx, addr, slices.Concat(plaintext, s.o.Client.DialOptions)...)
}
