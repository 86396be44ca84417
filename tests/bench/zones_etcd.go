package main

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/tests/process"
)

// zonedEtcd has one member in each zone, so all traffic to a peer port comes from another zone. The
// client is in the leader's zone. Like ours, it passes a proxy without a delay.
type zonedEtcd struct {
	etcd   *etcd
	peers  peerLinks
	client *process.Link
}

// peerLinks are the proxies in front of the peer ports of etcd's members.
type peerLinks []*process.Link

func (l *peerLinks) add(address string) (string, error) {
	link, err := process.NewLink(address)
	if err != nil {
		return "", err
	}
	*l = append(*l, link)
	return link.Address(), nil
}

func (z *zonedEtcd) start(ctx context.Context, p plan) (err error) {
	z.etcd, err = startEtcdWith(ctx, filepath.Join(p.dir, "etcd"), etcdOptions{proxy: z.peers.add})
	if err != nil {
		return err
	}

	if z.client, err = process.NewLink(strings.TrimPrefix(z.etcd.leader, "http://")); err != nil {
		return err
	}
	z.etcd.leader = "http://" + z.client.Address()
	if err := z.etcd.connect(1); err != nil {
		return err
	}
	return p.load("put", 0).fillInBulk(ctx, z.etcd)
}

func (z *zonedEtcd) title() string { return "etcd" }
func (z *zonedEtcd) served() side  { return z.etcd }

func (z *zonedEtcd) delay(ctx context.Context, roundTrip time.Duration) (probed, error) {
	for _, link := range z.peers {
		link.Delay(roundTrip)
	}
	return probeZones(ctx, z.etcd.leader+"/version", "http://"+z.peers[0].Address()+"/version")
}

func (z *zonedEtcd) checkLeaders(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	status, err := z.etcd.at(0).Status(ctx, z.etcd.leader)
	if err == nil && status.Leader != status.Header.MemberId {
		err = errors.New("the leader has left the client's zone")
	}
	return err
}

func (z *zonedEtcd) close() (err error) {
	if z.etcd != nil {
		err = z.etcd.close()
	}
	if z.client != nil {
		z.client.Close()
	}
	for _, link := range z.peers {
		link.Close()
	}
	return err
}
