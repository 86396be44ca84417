package bucket

import (
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// s3 is a bucket, or a prefix in one, on an S3-compatible service.
type s3 struct {
	address
	web    *transport
	source source
	keys   *aws.CredentialsCache
	signer *v4.Signer
}

// openS3 takes what follows "s3://".
func openS3(text string) (Bucket, error) {
	profile, err := readProfile()
	if err != nil {
		return nil, err
	}
	s := &s3{signer: v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })}
	if s.address, err = parseAddress(text, profile); err != nil {
		return nil, err
	}
	if s.web, err = newTransport(); err != nil {
		return nil, err
	}
	s.source = chooseSource(profile, s.region, s.web)
	s.keys = aws.NewCredentialsCache(s.source)
	return s, nil
}

func (s *s3) Put(ctx context.Context, name string, data []byte) error {
	if err := checkName(name); err != nil {
		return err
	}
	return s.explain("write", name, s.put(ctx, name, data, http.Header{}))
}

// Create looks before it writes, because some services ignore If-None-Match. On those, and on the
// ones that reject the header, two writers at the same moment may both succeed.
func (s *s3) Create(ctx context.Context, name string, data []byte) error {
	if err := compareExisting(ctx, s, name, data); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	err := s.put(ctx, name, data, http.Header{"If-None-Match": {"*"}})
	if r, ok := err.(*response); ok {
		switch {
		case r.status == http.StatusPreconditionFailed:
			return compareTaken(ctx, s, name, data)
		case r.status == http.StatusNotImplemented, r.is("NotImplemented", "InvalidArgument", "InvalidRequest"):
			return s.Put(ctx, name, data)
		}
	}
	return s.explain("write", name, err)
}

func (s *s3) put(ctx context.Context, name string, data []byte, header http.Header) error {
	sum := md5.Sum(data) // a bucket with Object Lock requires it
	header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	header.Set("Content-Type", "application/octet-stream")
	return s.call(ctx, http.MethodPut, s.url(name, nil), header, data, ignoreBody)
}

func (s *s3) Get(ctx context.Context, name string, limit int64) (data []byte, err error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	err = s.call(ctx, http.MethodGet, s.url(name, nil), nil, nil, func(resp *http.Response) (err error) {
		data, err = readObject(resp, limit, data)
		return err
	})
	switch {
	case err == ErrTooLarge:
		return nil, tooLarge(s, name, limit)
	case isMissing(err):
		return nil, objectError(s, name, fs.ErrNotExist)
	case err != nil:
		return nil, s.explain("read", name, err)
	}
	return data, nil
}

// readObject reads a body of at most limit bytes. It reuses the buffer of an earlier attempt.
func readObject(resp *http.Response, limit int64, data []byte) (_ []byte, err error) {
	switch size := resp.ContentLength; {
	case size > limit:
		return nil, ErrTooLarge
	case size < 0: // a proxy has dropped the length
		if data, err = io.ReadAll(http.MaxBytesReader(nil, resp.Body, limit)); errors.As(err, new(*http.MaxBytesError)) {
			return nil, ErrTooLarge
		}
	default:
		if data == nil || int64(len(data)) != size {
			data = make([]byte, size)
		}
		_, err = io.ReadFull(resp.Body, data)
	}
	if err != nil {
		return data, &broken{err}
	}
	return data, nil
}

func (s *s3) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	if err := s.call(ctx, http.MethodDelete, s.url(name, nil), nil, nil, ignoreBody); !isMissing(err) {
		return s.explain("delete", name, err)
	}
	return nil
}

// isMissing looks at the code, because a missing bucket and a wrong endpoint have the same status.
func isMissing(err error) bool {
	r, ok := err.(*response)
	return ok && r.is("NoSuchKey")
}

func ignoreBody(*http.Response) error { return nil }

// call makes a signed request with retries. If the credentials have expired early, it fetches them
// again, once.
func (s *s3) call(ctx context.Context, method string, to *url.URL, header http.Header, body []byte, read func(*http.Response) error) error {
	sum := sha256.Sum256(body)
	hash := hex.EncodeToString(sum[:])
	attempt := func() error {
		keys, err := s.keys.Retrieve(ctx)
		if err != nil {
			if cause, ok := errors.AsType[badSetting](err); ok {
				return cause // without the cache's words
			}
			return err
		}
		req := &http.Request{Method: method, URL: new(*to), ContentLength: int64(len(body)), Header: http.Header{
			"X-Amz-Content-Sha256": {hash}, "User-Agent": {"flotilla"},
		}}
		maps.Copy(req.Header, header)
		if err := s.signer.SignHTTP(ctx, keys, req, hash, "s3", s.region, time.Now()); err != nil {
			return err
		}
		err = s.web.send(ctx, req, body, read)
		if r, ok := err.(*response); ok {
			r.message = redact(r.message, keys.SecretAccessKey, keys.SessionToken)
		}
		return err
	}
	err := s.web.retry(ctx, attempt)
	if r, ok := err.(*response); ok && r.isExpired() {
		s.keys.Invalidate()
		err = s.web.retry(ctx, attempt)
	}
	return err
}
