package bucket

import (
	"context"
	"crypto/sha256"
	"encoding/pem"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/testkit/s3test"
)

// respond returns a fault that sends a fixed response. header holds names and values in turn.
func respond(status int, body string, header ...string) s3test.Fault {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		for i := 0; i < len(header); i += 2 {
			w.Header().Set(header[i], header[i+1])
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// inject gives the next requests these faults, and then serves normally.
func inject(s *s3test.Server, faults ...s3test.Fault) {
	var requests atomic.Int64
	s.Inject(func(*http.Request) s3test.Fault {
		if i := int(requests.Add(1)) - 1; i < len(faults) {
			return faults[i]
		}
		return nil
	})
}

func writeFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestErrorsOfTheServiceAreExplained(t *testing.T) {
	s := startS3(t)
	t.Setenv("AWS_SESSION_TOKEN", "my-secret-token")
	b := open(t, s.URL)
	for _, c := range []struct {
		fault      s3test.Fault
		attempts   int64
		code, text string
	}{
		{s3test.Reject(403, "SignatureDoesNotMatch"), 1, errcode.PermissionDenied, "the secret key is wrong"},
		{s3test.Reject(403, "InvalidAccessKeyId"), 1, errcode.PermissionDenied, "credentials from the environment"},
		{s3test.Reject(403, "AccessDenied"), 1, errcode.PermissionDenied, "docs/run/backup.md#keep-backups-on-s3"},
		{s3test.Reject(400, "ExpiredToken"), 2, errcode.PermissionDenied, "has expired"},
		{s3test.Reject(403, "RequestTimeTooSkewed"), 1, errcode.FailedPrecondition, "NTP"},
		{respond(403, "", "Date", time.Now().UTC().Add(time.Hour).Format(http.TimeFormat)), 1, errcode.FailedPrecondition, "clock"},
		{respond(301, "", "X-Amz-Bucket-Region", "eu-west-1", "Location", s.Endpoint), 1, errcode.InvalidConfig, "AWS_REGION=eu-west-1"},
		{respond(400, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>r</Region></Error>"), 1, errcode.InvalidConfig, "?region=r"},
		{s3test.Reject(301, "PermanentRedirect"), 1, errcode.InvalidConfig, "not in the region us-east-1"},
		{s3test.Reject(507, "XMinioStorageFull"), 1, errcode.DiskFull, "prune"},
		{respond(404, "<html>Not here</html>"), 1, errcode.InvalidConfig, "port of the S3 API"},
		{respond(400, "<Error><Code>Odd</Code><Message>a\nmy-secret-token</Message></Error>"), 1, errcode.Rejected, "Odd: a [secret]"},
		{respond(400, "<Error><Code>Odd</Code><Message>"+s3test.SecretKey+"</Message></Error>"), 1, errcode.Rejected, "Odd: [secret]"},
		{s3test.Reject(409, "ConditionalRequestConflict"), maxAttempts, errcode.Unavailable, "keeps failing"},
		{s3test.SlowDown, maxAttempts, errcode.Unavailable, "SlowDown"},
		{s3test.Reject(400, "ThrottlingException"), maxAttempts, errcode.Unavailable, "ThrottlingException"},
		{s3test.Reject(400, "RequestLimitExceeded"), maxAttempts, errcode.Unavailable, "RequestLimitExceeded"},
		{s3test.Reject(403, "RequestThrottled"), maxAttempts, errcode.Unavailable, "RequestThrottled"},
		{respond(499, ""), maxAttempts, errcode.Unavailable, "status 499"},
		{respond(502, "Bad gateway"), maxAttempts, errcode.Unavailable, "status 502"},
	} {
		var requests atomic.Int64
		s.Inject(func(*http.Request) s3test.Fault { requests.Add(1); return c.fault })
		errs := everyCall(t.Context(), b, "a")
		for _, err := range errs {
			requireProblem(t, err, c.code, c.text, "a in "+b.String())
		}
		require.Equal(t, c.attempts*int64(len(errs)), requests.Load(), c.text)
	}
}

func TestAMissingBucketIsNoMissingObject(t *testing.T) {
	startS3(t)
	for _, err := range everyCall(t.Context(), open(t, "s3://other/prefix"), "a") {
		requireProblem(t, err, errcode.NotFound, "create the bucket other")
	}
}

func TestAWrongEndpointFailsSoon(t *testing.T) {
	s := startS3(t)
	var requests atomic.Int64
	s.Inject(func(*http.Request) s3test.Fault { requests.Add(1); return s3test.Reset })
	requireProblem(t, open(t, s.URL).Put(t.Context(), "a", nil), errcode.Unavailable, "the connection to 127.0.0.1:")
	require.EqualValues(t, firstAttempts, requests.Load())
}

func TestStallsAreRetried(t *testing.T) {
	s := startS3(t)
	b := open(t, s.URL)
	b.(*s3).web.stall = 50 * time.Millisecond
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	inject(s, s3test.SlowDown, s3test.Stall)
	require.NoError(t, b.Put(ctx, "a", []byte("data")))
	inject(s, s3test.StallInBody)
	got, err := b.Get(ctx, "a", 4)
	require.NoError(t, err)
	require.Equal(t, "data", string(got))
}

func TestASlowTransferIsNoStall(t *testing.T) {
	const size, step = 40, 10 * time.Millisecond
	s := startS3(t)
	b := open(t, s.URL)
	b.(*s3).web.stall = size * step * 3 / 4
	s.Inject(s3test.Every(1, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		for range size { // without a length
			time.Sleep(step) //sleep: the slow network under test
			_, _ = w.Write([]byte{0})
			_ = http.NewResponseController(w).Flush()
		}
	}))
	requireObject(t, b, "a", make([]byte, size))
	_, err := b.Get(t.Context(), "a", 1)
	require.ErrorIs(t, err, ErrTooLarge)
}

func TestCancelingEndsARequestAndAPause(t *testing.T) {
	s := startS3(t)
	b := open(t, s.URL)
	defer func(unit time.Duration) { minio.DefaultRetryUnit = unit }(minio.DefaultRetryUnit)
	minio.DefaultRetryUnit = time.Hour
	for _, fault := range []s3test.Fault{s3test.Stall, s3test.SlowDown} {
		s.Inject(s3test.Every(1, fault))
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
		require.ErrorIs(t, b.Put(ctx, "a", nil), context.DeadlineExceeded)
		cancel()
	}
}

func TestAnObjectIsOnePlainSignedRequest(t *testing.T) {
	s := startS3(t)
	data := make([]byte, 17<<20) // above the library's size of a part
	hash := fmt.Sprintf("%x", sha256.Sum256(data))
	var requests atomic.Int64
	s.Inject(s3test.Every(1, func(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
		requests.Add(1)
		size, _ := io.Copy(io.Discard, r.Body)
		assert.EqualValues(t, len(data), size)
		assert.Equal(t, "PUT /backups/test/a", r.Method+" "+r.RequestURI)
		assert.Equal(t, hash, r.Header.Get("X-Amz-Content-Sha256"))
		assert.NotEmpty(t, r.Header.Get("Content-MD5"))
	}))
	require.NoError(t, open(t, s.URL).Put(t.Context(), "a", data))
	require.EqualValues(t, 1, requests.Load())
}

func TestDeleteAcceptsStatus200(t *testing.T) {
	s := startS3(t)
	inject(s, respond(200, ""))
	require.NoError(t, open(t, s.URL).Delete(t.Context(), "a"))
}

func TestCreateOnEveryKindOfService(t *testing.T) {
	ignore := func(w http.ResponseWriter, r *http.Request, service http.Handler) {
		r.Header.Del("If-None-Match")
		service.ServeHTTP(w, r)
	}
	for _, fault := range []s3test.Fault{ignore, s3test.Reject(501, "NotImplemented"), s3test.Reject(400, "InvalidArgument")} {
		s := startS3(t)
		s.Inject(func(r *http.Request) s3test.Fault {
			if r.Header.Get("If-None-Match") == "" {
				return nil
			}
			return fault
		})
		checkCreate(t, open(t, s.URL))
	}

	s := startS3(t)
	b := open(t, s.URL)
	inject(s, nil, s3test.LoseResponse)
	require.NoError(t, b.Create(t.Context(), "a", []byte("mine")))
	inject(s, s3test.Reject(404, "NoSuchKey")) // as if the other writer came after the look
	require.ErrorIs(t, b.Create(t.Context(), "a", []byte("ours")), fs.ErrExist)
	requireObject(t, b, "a", []byte("mine"))
}

func TestOddListings(t *testing.T) {
	s := startS3(t)
	b := open(t, s.URL)
	page := func(content string) s3test.Fault {
		return respond(200, "<ListBucketResult>"+content+"</ListBucketResult>")
	}
	const (
		object = "<Contents><Key>test/%s</Key></Contents>"
		more   = "<IsTruncated>true</IsTruncated><NextContinuationToken>%d</NextContinuationToken>"
	)
	inject(s, page(fmt.Sprintf(object+object+more, "", "b", 1)), page(fmt.Sprintf(more, 2)), page(fmt.Sprintf(object+object, "b", "a")))
	require.Equal(t, []string{"a", "b"}, listing(t, b, ""))

	for _, endless := range []string{"<IsTruncated>true</IsTruncated>", fmt.Sprintf(more, 1)} {
		s.Inject(s3test.Every(1, page(endless)))
		_, _, err := b.List(t.Context(), "")
		requireProblem(t, err, errcode.Rejected, "does not continue")
	}
	inject(s, respond(200, "<html></html>"))
	_, _, err := b.List(t.Context(), "")
	requireProblem(t, err, errcode.InvalidConfig, "not that of an S3 service")
}

func TestAPrivateAuthority(t *testing.T) {
	s := startS3(t)
	secure := httptest.NewUnstartedServer(s)
	secure.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	secure.StartTLS()
	defer secure.Close()
	url := s.URL + "?endpoint=" + secure.URL
	requireProblem(t, open(t, url).Put(t.Context(), "a", nil), errcode.HandshakeFailed, "AWS_CA_BUNDLE")
	plain := s.URL + "?endpoint=https" + s.Endpoint[len("http"):]
	requireProblem(t, open(t, plain).Put(t.Context(), "a", nil), errcode.HandshakeFailed, "http://")

	t.Setenv("AWS_CA_BUNDLE", writeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}))))
	put(t, open(t, url), "a")
	t.Setenv("AWS_CA_BUNDLE", writeFile(t, "text"))
	_, err := Open(t.Context(), url)
	requireProblem(t, err, errcode.InvalidConfig, "contains no certificate")
}

// The endpoint's name is reserved for tests, and only the mock of a proxy sees it.
func TestTheEnvironmentsProxyIsUsed(t *testing.T) {
	s := startS3(t)
	asked := make(chan string, maxAttempts)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect {
			assert.Equal(t, "s3.test", r.Host)
			s.ServeHTTP(w, r)
			return
		}
		asked <- r.Host
		w.WriteHeader(http.StatusProxyAuthRequired)
	}))
	defer proxy.Close()
	for _, name := range []string{"HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"} {
		t.Setenv(name, "http://me:my-secret-@"+proxy.Listener.Addr().String())
	}
	put(t, open(t, s.URL+"?endpoint=http://s3.test"), "a")
	err := open(t, s.URL+"?endpoint=https://s3.test").Put(t.Context(), "a", nil)
	requireProblem(t, err, errcode.Unavailable, "Proxy Authentication Required", "HTTPS_PROXY")
	require.Equal(t, "s3.test:443", <-asked)
}

func TestRedactingDoesNotRevealAShortSecret(t *testing.T) {
	require.Equal(t, "check your key, not [secret]", redact(redact("check your key, not my-secret-", "key"), "my-secret-"))
}
