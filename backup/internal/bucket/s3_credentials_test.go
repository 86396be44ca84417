package bucket

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/testkit/s3test"
)

// withoutKeys starts a fake service, and leaves the environment without credentials.
func withoutKeys(t *testing.T) *s3test.Server {
	s := startS3(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	return s
}

var scope = regexp.MustCompile(`Credential=([^/]*)/\d+/([^/]*)/s3/`)

// signedWith makes a call, and returns its access key, its region and its session token.
func signedWith(t *testing.T, s *s3test.Server, b Bucket) string {
	t.Helper()
	seen := make(chan string, 1)
	s.Inject(func(r *http.Request) s3test.Fault {
		m := scope.FindStringSubmatch(r.Header.Get("Authorization"))
		seen <- m[1] + " " + m[2] + " " + r.Header.Get("X-Amz-Security-Token")
		return nil
	})
	defer s.Inject(nil)
	put(t, b, "a")
	return <-seen
}

func mock(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func TestKeysFromTheEnvironmentAndFromProfiles(t *testing.T) {
	s := withoutKeys(t)
	t.Setenv("AWS_REGION", "")
	t.Setenv("AWS_CONFIG_FILE", writeFile(t, `
[profile job] # nightly
s3 =
  region = nested
region = r1 ; a comment
aws_access_key_id = overridden
`))
	path := writeFile(t, "\ufeff[default]\r\naws_access_key_id=plain\r\naws_secret_access_key=my-secret-\r\n"+
		"[job]\n  aws_access_key_id = job\n  aws_secret_access_key = my-secret-\n  aws_session_token = a/b==\n")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", path)
	require.Equal(t, "plain us-east-1 ", signedWith(t, s, open(t, s.URL)))
	t.Setenv("AWS_PROFILE", "job")
	b := open(t, s.URL)
	require.Equal(t, "job r1 a/b==", signedWith(t, s, b))

	require.NoError(t, os.WriteFile(path, []byte("[job]\naws_access_key_id = renewed\naws_secret_access_key = my-secret-"), 0o600))
	inject(s, s3test.Reject(400, "ExpiredToken"))
	put(t, b, "a")
	require.Equal(t, "renewed r1 ", signedWith(t, s, b))

	t.Setenv("AWS_ACCESS_KEY_ID", "env")
	requireProblem(t, open(t, s.URL).Put(t.Context(), "a", nil), errcode.InvalidConfig, "the secret key is missing")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "my-secret-")
	t.Setenv("AWS_SESSION_TOKEN", "token\n")
	require.Equal(t, "env r1 token", signedWith(t, s, open(t, s.URL)))
}

func TestAProfileNeedsNoHomeDirectory(t *testing.T) {
	for named, other := range map[string]string{
		"AWS_SHARED_CREDENTIALS_FILE": "AWS_CONFIG_FILE",
		"AWS_CONFIG_FILE":             "AWS_SHARED_CREDENTIALS_FILE",
	} {
		s := withoutKeys(t)
		t.Setenv("HOME", writeFile(t, "")) // not even root can read below a file
		t.Setenv(other, "")
		t.Setenv(named, writeFile(t, "[default]\naws_access_key_id = job\naws_secret_access_key = my-secret-"))
		require.Equal(t, "job us-east-1 ", signedWith(t, s, open(t, s.URL)), named)
	}
}

func TestMissingCredentialsAreExplained(t *testing.T) {
	s := withoutKeys(t)
	requireProblem(t, open(t, s.URL).Put(t.Context(), "a", nil), errcode.InvalidConfig, "no credentials", "AWS_ACCESS_KEY_ID")
	t.Setenv("AWS_PROFILE", "job")
	_, err := Open(t.Context(), s.URL)
	requireProblem(t, err, errcode.InvalidConfig, `profile "job"`)
	for settings, text := range map[string]string{
		"aws_secret_access_key my-secret-":                                        "is missing",
		"role_arn = a\naws_access_key_id = b\naws_secret_access_key = my-secret-": "role_arn",
		"sso_role_name = a":                    "single sign-on",
		"credential_process = echo my-secret-": "credential_process failed",
	} {
		t.Setenv("AWS_CONFIG_FILE", writeFile(t, "[profile job]\n"+settings))
		requireProblem(t, open(t, s.URL).Put(t.Context(), "a", nil), errcode.InvalidConfig, "the profile job", text)
	}
	t.Setenv("AWS_PROFILE", "job.night")
	t.Setenv("AWS_CONFIG_FILE", writeFile(t, "[profile job]\naws_access_key_id = a\naws_secret_access_key = my-secret-\n[profile job.night]"))
	requireProblem(t, open(t, s.URL).Put(t.Context(), "a", nil), errcode.InvalidConfig, "its own keys")
}

func TestKeysFromAProcess(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs cat")
	}
	s := withoutKeys(t)
	output := writeFile(t, `{"Version": 1, "AccessKeyId": "process", "SecretAccessKey": "my-secret-"}`)
	t.Setenv("AWS_CONFIG_FILE", writeFile(t, "[default]\ncredential_process = cat "+output))
	require.Equal(t, "process us-east-1 ", signedWith(t, s, open(t, s.URL)))
}

// issuer numbers temporary credentials. The first have two minutes left, and the others an hour.
type issuer struct{ issued atomic.Int64 }

const agentFormat = `{"Code": "Success", "AccessKeyId": "key%d", "SecretAccessKey": "my-secret-", "Token": "token%[1]d", "Expiration": "%s"}`

func (i *issuer) issue(w http.ResponseWriter, format string) {
	n, life := i.issued.Add(1), time.Hour
	if n == 1 {
		life = 2 * time.Minute
	}
	fmt.Fprintf(w, format, n, time.Now().Add(life).UTC().Format(time.RFC3339))
}

// requireRenewal checks that credentials are replaced before they expire, and only then.
func requireRenewal(t *testing.T, s *s3test.Server) {
	t.Helper()
	b := open(t, s.URL)
	for _, want := range []string{"key1 us-east-1 token1", "key2 us-east-1 token2", "key2 us-east-1 token2"} {
		require.Equal(t, want, signedWith(t, s, b))
		nearExpiry(b)
	}
}

// nearExpiry moves the clock of renewals to shortly before the end of the first credentials.
func nearExpiry(b Bucket) {
	b.(*s3).source.CurrentTime = func() time.Time { return time.Now().Add(110 * time.Second) }
}

func TestWebIdentity(t *testing.T) {
	s := withoutKeys(t)
	path := writeFile(t, "first-secret-\n")
	var keys issuer
	var requests atomic.Int64
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", path)
	t.Setenv("AWS_ROLE_ARN", "arn:role")
	t.Setenv("AWS_ENDPOINT_URL_STS", mock(t, func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(t, "AssumeRoleWithWebIdentity arn:role", r.PostFormValue("Action")+" "+r.PostFormValue("RoleArn"))
		switch token := strings.TrimSpace(r.PostFormValue("WebIdentityToken")); {
		case requests.Add(1) == 1:
			w.WriteHeader(http.StatusServiceUnavailable)
		case keys.issued.Load() < 2 && token == []string{"first-secret-", "second-secret-"}[keys.issued.Load()]:
			assert.NoError(t, os.WriteFile(path, []byte("second-secret-"), 0o600))
			keys.issue(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
				<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>key%d</AccessKeyId><SessionToken>token%[1]d</SessionToken>
				<SecretAccessKey>my-secret-</SecretAccessKey><Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult>
				</AssumeRoleWithWebIdentityResponse>`)
		default:
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, `<ErrorResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
				<Error><Code>InvalidIdentityToken</Code><Message>%s</Message></Error></ErrorResponse>`, token)
		}
	}))
	requireRenewal(t, s)
	requireProblem(t, open(t, s.URL).Put(t.Context(), "a", nil), errcode.InvalidConfig, "InvalidIdentityToken", "trust policy")
}

func TestContainerCredentials(t *testing.T) {
	s := withoutKeys(t)
	var keys issuer
	var down atomic.Bool
	t.Setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", writeFile(t, "pod-secret-\n"))
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", mock(t, func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(t, "pod-secret-", r.Header.Get("Authorization"))
		if down.Load() {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		keys.issue(w, agentFormat)
	})+"/path-secret-")
	requireRenewal(t, s)

	keys.issued.Store(0)
	b := open(t, s.URL)
	put(t, b, "a")
	down.Store(true)
	nearExpiry(b)
	require.Equal(t, "key1 us-east-1 token1", signedWith(t, s, b), "a failed renewal keeps valid credentials")
	requireProblem(t, open(t, s.URL).Put(t.Context(), "a", nil), errcode.InvalidConfig, "the container's agent: 403 Forbidden")
}

func TestAFailingSourceIsNotReplaced(t *testing.T) {
	s := withoutKeys(t)
	s.Inject(func(*http.Request) s3test.Fault { t.Error("a request was sent without credentials"); return nil })
	other := mock(t, func(http.ResponseWriter, *http.Request) { t.Error("another source was asked") })
	t.Setenv("AWS_EC2_METADATA_DISABLED", "")
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", other)
	for text, fault := range map[string]s3test.Fault{
		"is missing": respond(200, "{}"),
		"too large":  respond(200, strings.Repeat(" ", maxCredentialBytes+1)),
		"307":        respond(307, "", "Location", other),
		"EOF":        s3test.Reset,
	} {
		agent := mock(t, func(w http.ResponseWriter, r *http.Request) { fault(w, r, nil) })
		t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", agent+"/path-secret-")
		requireProblem(t, open(t, s.URL).Put(t.Context(), "a", nil), errcode.InvalidConfig, "the container's agent", text)
	}
	t.Setenv("AWS_CONFIG_FILE", writeFile(t, "[default my-secret-"))
	_, err := Open(t.Context(), s.URL)
	requireProblem(t, err, errcode.InvalidConfig, "malformed")
}

// This test only computes a URL, and sends nothing.
func TestAnAgentOnTheNetworkNeedsTLS(t *testing.T) {
	startS3(t)
	for url, allowed := range map[string]bool{"https://agent.test": true, "http://[::1]:1": true, "http://agent.test": false} {
		t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", url)
		_, err := containerEndpoint()
		require.Equal(t, allowed, err == nil, url)
	}
}

func TestInstanceCredentials(t *testing.T) {
	s := withoutKeys(t)
	var keys issuer
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", mock(t, func(w http.ResponseWriter, r *http.Request) {
		const roles, ttl = "/latest/meta-data/iam/security-credentials/", "X-Aws-Ec2-Metadata-Token-Ttl-Seconds"
		switch {
		case r.Method == http.MethodPut && r.URL.Path == "/latest/api/token":
			w.Header().Set(ttl, r.Header.Get(ttl))
			fmt.Fprint(w, "session")
		case r.Header.Get("X-Aws-Ec2-Metadata-Token") != "session":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == roles:
			fmt.Fprint(w, "role")
		case r.URL.Path == roles+"role":
			keys.issue(w, agentFormat)
		}
	}))
	requireProblem(t, open(t, s.URL).Put(t.Context(), "a", nil), errcode.InvalidConfig, "AWS_EC2_METADATA_DISABLED")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "")
	requireRenewal(t, s)
}
