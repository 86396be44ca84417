package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/process"
)

// nativeSide is an application of the native API that has a production cluster to itself.
type nativeSide struct{ transactions }

// startNativeSide starts the cluster with all its defaults, but without the backup job.
func startNativeSide(ctx context.Context, binary, dir, engine string) (side, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()

	cluster, err := process.StartProduction(ctx, process.ProductionOptions{Binary: binary, Dir: dir, Engine: engine})
	if err != nil {
		return nil, err
	}
	p := production{cluster: cluster, natives: map[string]*client.Client{}}
	app, err := p.nativeApp(ctx, "native")
	if err != nil {
		return nil, errors.Join(err, cluster.Kill())
	}
	return nativeSide{app}, nil
}

func (s nativeSide) close() error {
	s.client.Close()
	return s.cluster.Stop(30 * time.Second)
}

// startSecureEtcd starts etcd with TLS and client certificates.
func startSecureEtcd(ctx context.Context, dir string, history time.Duration) (side, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	certificates, err := process.NewCertificates(authority.Dir(filepath.Join(dir, "certificates")))
	if err != nil {
		return nil, err
	}
	return startEtcdWith(ctx, dir, etcdOptions{history: history, certificates: certificates})
}
