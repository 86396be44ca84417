package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/flotillakv/flotilla/tests/process"
)

const emptyServerName = "the empty server"

// emptyNode is the ceiling: grpc-go with its defaults and etcd's TLS, and nothing behind it. It
// prints its address, and runs until it is killed.
func emptyNode(args []string) error {
	flags := flag.NewFlagSet("emptynode", flag.ContinueOnError)
	certificate := flags.String("certificate", "", "folder with its certificate; callers need one too")
	valueSize := flags.Int("value-size", minValueSize, "bytes of the value that a get returns")
	if err := flags.Parse(args); err != nil {
		return err
	}

	config, err := etcdTLS(*certificate).ServerConfig()
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", process.Loopback(0))
	if err != nil {
		return err
	}
	fmt.Println(listener.Addr())

	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(config)))
	etcdserverpb.RegisterKVServer(server, emptyKV{valueSize: *valueSize})
	return server.Serve(listener)
}

// emptyKV stores nothing. Its responses have the size of real ones, and pass the checks of the loads.
type emptyKV struct {
	etcdserverpb.UnimplementedKVServer
	valueSize int
}

func emptyHeader() *etcdserverpb.ResponseHeader { return &etcdserverpb.ResponseHeader{Revision: 1} }

func (e emptyKV) Range(_ context.Context, r *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	number, err := strconv.ParseUint(string(r.Key[bytes.LastIndexByte(r.Key, '/')+1:]), 10, 64)
	if err != nil {
		return nil, err
	}
	value := make([]byte, e.valueSize)
	binary.BigEndian.PutUint64(value, number)
	return &etcdserverpb.RangeResponse{Header: emptyHeader(), Count: 1, Kvs: []*mvccpb.KeyValue{{Key: r.Key, Value: value}}}, nil
}

func (emptyKV) Put(context.Context, *etcdserverpb.PutRequest) (*etcdserverpb.PutResponse, error) {
	return &etcdserverpb.PutResponse{Header: emptyHeader()}, nil
}

func (emptyKV) Txn(context.Context, *etcdserverpb.TxnRequest) (*etcdserverpb.TxnResponse, error) {
	return &etcdserverpb.TxnResponse{Header: emptyHeader(), Succeeded: true}, nil
}

// startEmpty returns the empty server as an etcd of one member.
func startEmpty(ctx context.Context, dir string, certificates *process.Certificates, valueSize int) (_ *etcd, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	e := &etcd{empty: true}
	if e.tls, err = certificates.Admin.HTTPClientConfig(); err != nil {
		return nil, err
	}

	server, err := process.Start(process.Command{Name: "empty", Dir: dir, Path: self, Args: []string{
		"emptynode", "-certificate", filepath.Dir(certificates.Store.CertPath), "-value-size", strconv.Itoa(valueSize),
	}})
	if err != nil {
		return nil, err
	}
	address, err := server.Line(ctx)
	if err != nil {
		return nil, errors.Join(err, server.Kill())
	}

	e.leader = "https://" + address
	e.members, e.endpoints = []*process.Process{server}, []string{e.leader}
	return e, nil
}
