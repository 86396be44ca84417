package etcdsource

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/network"
)

// Options say how to reach etcd. They are named like the flags of flotilla kv import.
type Options struct {
	Endpoint                  string // host:port, perhaps after http:// or https://
	CAPath, CertPath, KeyPath string
	User, PasswordFile        string
}

const (
	// maxResponse is far above the 1.5 MiB that etcd allows a value by default.
	maxResponse = 64 << 20

	// patience is the time for one call, with its repetitions.
	patience = time.Minute
)

// connection makes the calls to etcd.
type connection struct {
	*grpc.ClientConn
	addr           string
	user, password string
	token          string
	answered       bool // until etcd has answered once, a failure is not worth a repetition
}

func dial(o Options) (*connection, error) {
	c := &connection{user: o.User}
	addr, secure := strings.CutPrefix(o.Endpoint, "https://")
	addr, plain := strings.CutPrefix(addr, "http://")
	c.addr = strings.TrimSuffix(addr, "/")
	files := o.CAPath+o.CertPath+o.KeyPath != ""
	switch { // the first message must not repeat the password
	case strings.Contains(addr, "@"), strings.Contains(o.User, ":"):
		return nil, errors.New("other users can see a password among the arguments: give --etcd-user NAME and --etcd-password-file FILE")
	case !network.IsAddr(c.addr) || strings.Contains(addr, ","):
		return nil, fmt.Errorf("--from-etcd %q is not the host:port of one member", o.Endpoint)
	case plain && files:
		return nil, errors.New("--from-etcd begins with http://, but certificates need https://")
	case (o.CertPath == "") != (o.KeyPath == ""):
		return nil, errors.New("give both --etcd-cert-path and --etcd-key-path")
	case (o.User == "") != (o.PasswordFile == ""):
		return nil, errors.New("give both --etcd-user and --etcd-password-file")
	}
	if o.PasswordFile != "" {
		text, err := os.ReadFile(o.PasswordFile)
		if err != nil { // the user may have given the password itself
			return nil, fmt.Errorf("cannot read the file of --etcd-password-file: %w", errors.Unwrap(err))
		}
		c.password = strings.TrimRight(string(text), "\r\n")
	}
	creds, err := insecure.NewCredentials(), error(nil)
	if secure || files {
		if creds, err = o.credentials(); err != nil {
			return nil, err
		}
	}
	c.ClientConn, err = network.Dial(c.addr, grpc.WithTransportCredentials(creds), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponse)))
	return c, err
}

// credentials trusts the system's authorities unless there is a file.
func (o Options) credentials() (credentials.TransportCredentials, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if o.CAPath != "" {
		pem, err := os.ReadFile(o.CAPath)
		if config.RootCAs = x509.NewCertPool(); err != nil || !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("--etcd-ca-path: %w", cmp.Or(err, errors.New("the file has no certificate in PEM format")))
		}
	}
	if o.CertPath != "" {
		pair, err := tls.LoadX509KeyPair(o.CertPath, o.KeyPath)
		if err != nil {
			return nil, fmt.Errorf("--etcd-cert-path and --etcd-key-path: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return credentials.NewTLS(config), nil
}

// fetch reads one page.
func (c *connection) fetch(ctx context.Context, req *etcdserverpb.RangeRequest) (page *etcdserverpb.RangeResponse, err error) {
	err = c.call(ctx, func(ctx context.Context) error {
		page, err = etcdserverpb.NewKVClient(c.ClientConn).Range(ctx, req)
		return err
	})
	return page, err
}

// tooLarge reports whether a response has exceeded maxResponse.
func tooLarge(err error) bool { return status.Code(err) == codes.ResourceExhausted }

// call repeats do while etcd is unavailable, and after its token has expired.
func (c *connection) call(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		hadToken := c.token != ""
		err := c.attempt(ctx, do)
		switch {
		case err == nil:
			c.answered = true
			return nil
		case hadToken && (status.Code(err) == codes.Unauthenticated || rpctypes.Error(err) == rpctypes.ErrAuthOldRevision):
			c.token = ""
		case !c.answered || status.Code(err) != codes.Unavailable || env.Real().Sleep(ctx, 200*time.Millisecond) != nil:
			return err
		}
	}
}

func (c *connection) attempt(ctx context.Context, do func(context.Context) error) error {
	if c.user != "" && c.token == "" {
		response, err := etcdserverpb.NewAuthClient(c.ClientConn).Authenticate(ctx, &etcdserverpb.AuthenticateRequest{Name: c.user, Password: c.password})
		if err != nil {
			return err
		}
		c.token = response.Token
	}
	if c.token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, c.token)
	}
	return do(ctx)
}

// explain adds an exit code and advice to the error of a call.
func (c *connection) explain(ctx context.Context, err error) error {
	text := fmt.Sprintf("etcd at %s: %s", c.addr, status.Convert(err).Message())
	switch known, code := rpctypes.Error(err), status.Code(err); {
	case ctx.Err() != nil:
		return command.OutOfTime(text)
	case known == rpctypes.ErrCompacted:
		return command.Advise(command.NotMet(text+", so the copy cannot be completed"),
			"let etcd keep its history for longer than the import takes (--auto-compaction-retention, or Kubernetes' --etcd-compaction-interval); "+
				"then remove the copied keys with flotilla kv rm --prefix, and import again with --restart")
	case known == rpctypes.ErrAuthNotEnabled:
		return command.Advise(command.NotMet(text), "drop --etcd-user and --etcd-password-file")
	case known == rpctypes.ErrAuthFailed, known == rpctypes.ErrUserEmpty, code == codes.PermissionDenied, code == codes.Unauthenticated:
		return command.Advise(errcode.New(errcode.PermissionDenied, text), "--etcd-user and --etcd-password-file of a user who may read the prefix")
	case code == codes.Unavailable, code == codes.DeadlineExceeded:
		return command.Advise(errcode.New(errcode.Unavailable, text), "check the address; with TLS, give https:// and --etcd-ca-path, --etcd-cert-path and --etcd-key-path")
	case code == codes.Unimplemented:
		return command.Advise(errors.New(text), "--from-etcd with the client port of etcd 3")
	}
	return errors.New(text)
}
